'use strict';
const {Etcd3} = require('etcd3');

async function main() {
    const client = new Etcd3({hosts: process.argv.slice(2)});
    const first = (await client.put('node/a').value('1')).header.revision;
    const swap = async (value) => (await client.if('node/a', 'Value', '==', '1')
        .then(client.put('node/a').value(value)).commit()).succeeded;
    console.log('swapped', await swap('2'), await swap('3'));
    await client.lease(2, {autoKeepAlive: false}).put('node/b').value('4');
    console.log('listed', ...Object.values(await client.getAll().prefix('node/').strings()));
    const seen = [];
    const watcher = client.watch().prefix('node/').startRevision(first).watcher();
    watcher.on('put', (pair) => seen.push(pair.value.toString()));
    await new Promise((resolve) => watcher.on('delete', resolve));
    console.log('watched', ...seen, 'gone');
    await watcher.cancel();
    client.close();
}

main();

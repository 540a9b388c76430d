// Adds numbers to sets, and reads each back with a script; see test_shard_clients.py.
'use strict';

const Redis = require('ioredis');

const SCRIPT = 'return redis.call("SISMEMBER", KEYS[1], ARGV[1])';

async function main() {
    const cluster = new Redis.Cluster([{ host: process.argv[2], port: Number(process.argv[3]) }]);
    cluster.on('error', (error) => console.log(`error ${error.message}`));
    if (process.argv[4] === 'count') {
        await cluster.ping();
        const sizes = await Promise.all(cluster.nodes('master').map((node) => node.dbsize()));
        console.log(sizes.reduce((sum, size) => sum + size));
        process.exit();
    }
    for (let number = 0; ; number++) {
        const key = `set${number % 12}`;
        try {
            await cluster.sadd(key, number);
            const isMember = await cluster.eval(SCRIPT, 1, key, number) === 1;
            console.log(`${isMember ? 'added' : 'lost'} ${number}`);
        } catch (error) {
            console.log(`error ${error.message}`);
        }
        await new Promise((next) => { setTimeout(next, 10); });
    }
}

main();

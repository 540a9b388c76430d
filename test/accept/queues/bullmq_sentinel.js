// Adds and runs BullMQ jobs through Sentinel until its input ends; see test_growth.py.
// Its own server may be killed. ioredis then repeats the requests that have no reply, so each job
// has an id. A job whose delivery was lost waits until its lock expires.
'use strict';

const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

async function main() {
    const connection = new Redis({
        name: 'mymaster', sentinels: JSON.parse(process.env.SENTINELS), maxRetriesPerRequest: null,
    });
    const worker = new Worker('mails', async (job) => {
        console.log(`done ${job.data.number}`);
    }, { connection, concurrency: 2, stalledInterval: 2000 });
    worker.on('error', (error) => console.error(`worker: ${error.message}`));

    let ended = false;
    process.stdin.on('end', () => { ended = true; }).resume();
    const queue = new Queue('mails', { connection });
    for (let number = 0; !ended; number++) {
        await queue.add('mail', { number }, { jobId: `mail-${process.pid}-${number}` });
        console.log(`added ${number}`);
        await new Promise((next) => { setTimeout(next, 100); });
    }
}

main();

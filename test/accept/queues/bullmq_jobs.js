// Adds jobs to a queue of BullMQ until its input ends, and works them off; see test_queues.py.
'use strict';

const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

function connect() {
    const options = { maxRetriesPerRequest: null };
    return process.env.SENTINELS
        ? new Redis({ ...options, name: 'mymaster', sentinels: JSON.parse(process.env.SENTINELS) })
        : new Redis(process.env.REDIS_URL, options);
}

async function main() {
    const connection = connect();
    const worker = new Worker('jobs', async (job) => {
        console.log(`done ${job.data.number}`);
    }, { connection, concurrency: 4 });
    worker.on('error', (error) => console.error(`worker: ${error.message}`));

    let ended = false;
    process.stdin.on('end', () => { ended = true; }).resume();
    const queue = new Queue('jobs', { connection });
    for (let number = 0; !ended; number++) {
        await queue.add('job', { number }, { removeOnComplete: true });
        console.log(`added ${number}`);
        await new Promise((next) => { setTimeout(next, 10); });
    }
}

main();

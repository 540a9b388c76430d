// Adds jobs to 12 queues of BullMQ, whose hash tags spread them over the shards, and works them
// off; see test_shard_clients.py.
'use strict';

const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

async function main() {
    const seed = { host: process.argv[2], port: Number(process.argv[3]) };
    const connection = new Redis.Cluster([seed]);
    const report = (error) => console.log(`error ${error.message}`);
    const queues = [];
    for (let index = 0; index < 12; index++) {
        const name = `{set${index}}`;
        // A job whose worker has lost the reply to its fetch comes back when its lock expires.
        new Worker(name, async (job) => { console.log(`done ${job.data.number}`); },
            { connection, lockDuration: 5000, stalledInterval: 1000 }).on('error', report);
        queues.push(new Queue(name, { connection }).on('error', report));
    }
    for (let number = 0; ; number++) {
        try {
            await queues[number % 12].add('job', { number }, { removeOnComplete: true });
            console.log(`added ${number}`);
        } catch (error) {
            report(error);
        }
        await new Promise((next) => { setTimeout(next, 20); });
    }
}

main();

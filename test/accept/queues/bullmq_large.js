// Jobs of BullMQ with large data and results, and their worker; see test_large_jobs.py.
'use strict';

const assert = require('assert');
const crypto = require('crypto');
const readline = require('readline');
const { Queue, QueueEvents, Worker } = require('bullmq');
const Redis = require('ioredis');

async function main() {
    const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
    const worker = new Worker('jobs', async (job) => {
        console.log(`done ${job.data.size}`);
        return job.data.text.toUpperCase();
    }, { connection });
    worker.on('error', (error) => { throw error; });

    const queue = new Queue('jobs', { connection });
    const events = new QueueEvents('jobs', { connection });
    await events.waitUntilReady();
    for await (const line of readline.createInterface({ input: process.stdin })) {
        const size = Number(line);
        const text = crypto.randomBytes(size / 2).toString('hex');
        const job = await queue.add('job', { size, text });
        assert(await job.waitUntilFinished(events) === text.toUpperCase(), 'the result');
        console.log(`returned ${size}`);
    }
}

main();

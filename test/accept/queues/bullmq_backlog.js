// A backlog for BullMQ, a large job that fails once, and their worker; see test_backlogs.py.
'use strict';

const assert = require('assert');
const crypto = require('crypto');
const { Queue, QueueEvents, Worker } = require('bullmq');

const BULK = 1000;
const url = new URL(process.env.REDIS_URL);
const connection = { host: url.hostname, port: Number(url.port) };

async function perform(job) {
    if (job.name === 'large' && job.attemptsMade === 0) {
        throw new Error('the first attempt fails');
    }
    console.log(`done ${job.data.number}`);
    return job.data.text;
}

async function resultOf(job) {
    const events = new QueueEvents('jobs', { connection, lastEventId: '0' });
    const result = await job.waitUntilFinished(events);
    await events.close();
    return result;
}

async function add(queue, count) {
    for (let first = 0; first < count; first += BULK) {
        await queue.addBulk(Array.from({ length: Math.min(BULK, count - first) },
            (_, index) => ({ name: 'small', data: { number: first + index } })));
        console.log(`added ${first}`);
    }
}

// Adds jobs of this size until memory is full.
async function fill(queue, size) {
    try {
        for (let number = 0; ; number++) {
            await queue.add('small', { number, padding: 'p'.repeat(size) },
                { removeOnComplete: true });
            console.log(`added ${number}`);
        }
    } catch (error) {
        assert.match(error.message, /OOM/);
    }
}

async function large(queue, size) {
    const text = crypto.randomBytes(size / 2).toString('hex');
    const job = await queue.add('large', { number: size, text }, { attempts: 2 });
    assert(await resultOf(job) === text, 'the result');
}

// By default, completed jobs are kept. The script that completes this job removes all older ones.
async function clean(queue, number) {
    await resultOf(await queue.add('small', { number }, { removeOnComplete: 1 }));
    assert.strictEqual(await queue.getCompletedCount(), 1);
}

async function main(mode, number) {
    if (mode === 'work') {
        new Worker('jobs', perform, { connection }).on('error', (error) => { throw error; });
        return;
    }
    const queue = new Queue('jobs', { connection });
    await { add, fill, large, clean }[mode](queue, number);
    await queue.close();
}

main(process.argv[2], Number(process.argv[3]));

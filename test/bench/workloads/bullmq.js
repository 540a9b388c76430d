// A BullMQ queue with one worker.
//
//     node bullmq.js HOST:PORT JOBS        adds all jobs, then runs them; prints jobs per second
//     node bullmq.js HOST:PORT JOBS RATE   adds RATE jobs per second while the worker runs; prints
//                                          the seconds from each job's due time to its completion
//
// TLS_CA names the file of a CA, and turns on TLS.
'use strict';
const {readFileSync} = require('node:fs');
const {setTimeout: sleep} = require('node:timers/promises');
const {Queue, Worker} = require('bullmq');

const CONCURRENCY = 50;
const BODY = 'x'.repeat(500);
const [host, port] = process.argv[2].split(':');
const tls = process.env.TLS_CA ? {ca: readFileSync(process.env.TLS_CA)} : undefined;
const connection = {host, port: Number(port), tls};
const jobs = Number(process.argv[3]);
const queue = new Queue('bench', {connection});

function add(due) {
    return queue.add('job', {body: BODY, due}, {removeOnComplete: 1000});
}

// Resolves to the latencies when all jobs are complete.
function work() {
    const worker = new Worker('bench', async () => 'done', {connection, concurrency: CONCURRENCY});
    const latencies = [];
    const finished = new Promise((resolve, reject) => {
        worker.on('error', reject).on('completed', (job) => {
            if (latencies.push((performance.now() - job.data.due) / 1000) === jobs) {
                resolve(latencies);
            }
        });
    });
    return {worker, finished};
}

async function measureThroughput() {
    const start = performance.now();
    let left = jobs;
    async function produce() {
        while (left-- > 0) {
            await add();
        }
    }
    await Promise.all(Array.from({length: CONCURRENCY}, produce));
    await work().finished;
    return jobs * 1000 / (performance.now() - start);
}

async function measureLatency(rate) {
    const {worker, finished} = work();
    await worker.waitUntilReady();
    const start = performance.now();
    for (let i = 0; i < jobs; i++) {
        const due = start + i * 1000 / rate;
        while (performance.now() < due) {
            await sleep(1);
        }
        add(due);
    }
    return finished;
}

async function main() {
    await queue.waitUntilReady();
    const rate = process.argv[4];
    const result = await (rate === undefined ? measureThroughput() : measureLatency(Number(rate)));
    process.stdout.write(JSON.stringify(result), () => process.exit(0));
}

main();

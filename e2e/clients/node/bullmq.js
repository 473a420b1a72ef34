// A BullMQ producer, or with the argument "worker" its worker. ../disturbance.py describes their environment.
'use strict';

const assert = require('node:assert');
const fs = require('node:fs');
const readline = require('node:readline');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
const Redis = require('ioredis');

const WAIT_MS = 60000;

function journal(verb, number) {
  fs.appendFileSync(process.env.JOURNAL, `${verb} ${number}\n`);
}

function connect(url) {
  return new Redis(url, { maxRetriesPerRequest: null });
}

async function perform(job) {
  if (job.name === 'sum') return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  if (job.name === 'square') return job.data.number ** 2;
  if (job.data.number % 10 === 1 && job.attemptsMade === 0) throw new Error('the first attempt fails');
  journal('ran', job.data.number);
  return 2 * job.data.number;
}

function work() {
  const connection = connect(process.env.WORKER_URL);
  const worker = new Worker('jobs', perform, { connection, concurrency: 4 });
  worker.on('error', (error) => console.log(`ERROR: ${error.message}`));
  process.on('SIGTERM', () => worker.close().then(() => connection.quit()));
}

async function produce() {
  const connection = connect(process.env.PRODUCER_URL);
  const queue = new Queue('jobs', { connection });
  const events = new QueueEvents('jobs', { connection, lastEventId: '0' });
  const flows = new FlowProducer({ connection });
  const results = new Map(); // from the stream of events, by the job's id
  events.on('completed', ({ jobId, returnvalue }) => results.set(jobId, returnvalue));
  events.on('error', (error) => console.log(`ERROR: ${error.message}`));

  const expected = new Map();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const number = Number(line);
    const options = [{ delay: 500 }, { attempts: 2, backoff: 100 }, { priority: 3 }][number % 10];
    expected.set((await queue.add('double', { number }, options)).id, 2 * number);
    journal('sent', number);
  }
  const children = [0, 1, 2, 3, 4].map((number) => ({ name: 'square', queueName: 'jobs', data: { number } }));
  expected.set((await flows.add({ name: 'sum', queueName: 'jobs', children })).job.id, 30);

  const jobs = expected.size + children.length;
  for (const end = Date.now() + WAIT_MS; results.size < jobs && Date.now() < end;) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  for (const [id, result] of expected) assert.strictEqual(results.get(id), result, `the result of job ${id}`);
  assert.deepStrictEqual(await queue.getJobCounts('completed', 'failed', 'active', 'delayed'),
    { completed: jobs, failed: 0, active: 0, delayed: 0 });
  await Promise.all([queue.close(), events.close(), flows.close()]);
  await connection.quit();
}

if (process.argv[2] === 'worker') {
  work();
} else {
  produce().catch((error) => {
    console.error(error);
    process.exit(1);
  });
}

// A BullMQ producer, or with the argument "worker" its worker. ../programs.py describes their environment.
'use strict';

const assert = require('node:assert');
const fs = require('node:fs');
const readline = require('node:readline');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
const Redis = require('ioredis');

const WAIT_MS = 60000;
const CONCURRENCY = Number(process.env.CONCURRENCY); // of both programs, if it is set
const { JOB_S } = process.env;

function journal(verb, number) {
  fs.appendFileSync(process.env.JOURNAL, `${verb} ${number}\n`);
}

// ioredis reconnects after the loss of a proxy, and repeats what had no reply. BullMQ refuses to finish a job twice.
function complain(error) {
  const expected = /ECONNREFUSED|ECONNRESET|EPIPE|Missing lock for job \S+ moveTo/.test(error.message);
  console.log(`${expected ? 'lost a proxy' : 'ERROR'}: ${error.message}`);
}

function connect(url) {
  return new Redis(url, { maxRetriesPerRequest: null }).on('error', complain);
}

async function perform(job) {
  if (job.name === 'sum') return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  if (job.name === 'square') return job.data.number ** 2;
  if (job.data.number % 10 === 1 && job.attemptsMade === 0) throw new Error('the first attempt fails');
  if (JOB_S !== undefined) {
    journal('began', job.data.number);
    await new Promise((resolve) => setTimeout(resolve, 1000 * JOB_S));
  }
  journal('ran', job.data.number);
  return 2 * job.data.number;
}

function work() {
  const connection = connect(process.env.WORKER_URL);
  // A job whose reply was lost with a proxy runs after its lock has expired. The lock outlasts the proxy's deadline.
  const worker = new Worker('jobs', perform, { connection, concurrency: CONCURRENCY || 4, lockDuration: 24000, stalledInterval: 1000 });
  worker.on('error', complain);
  process.on('SIGTERM', () => worker.close().then(() => connection.quit()));
}

async function produce() {
  const connection = connect(process.env.PRODUCER_URL);
  const queue = new Queue('jobs', { connection });
  const events = new QueueEvents('jobs', { connection, lastEventId: '0' });
  const flows = new FlowProducer({ connection });
  const results = new Map(); // from the stream of events, by the job's id
  events.on('completed', ({ jobId, returnvalue }) => results.set(jobId, returnvalue));
  for (const emitter of [queue, events, flows]) emitter.on('error', complain);

  const expected = new Map();
  let lastId = 0;
  const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  await Promise.all(Array.from({ length: CONCURRENCY || 1 }, async () => {
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      const number = Number(line.value);
      const options = [{ delay: 500 }, { attempts: 2, backoff: 100 }, { priority: 3 }][number % 10];
      const { id } = await queue.add('double', { number }, options);
      expected.set(id, 2 * number);
      lastId = Math.max(lastId, Number(id));
      journal('sent', number);
    }
  }));
  const children = [0, 1, 2, 3, 4].map((number) => ({ name: 'square', queueName: 'jobs', data: { number } }));
  expected.set((await flows.add({ name: 'sum', queueName: 'jobs', children })).job.id, 30);

  // Ids count up, so a gap is a job that ioredis sent again. Jobs of the flow have random ids.
  const jobs = lastId + children.length + 1;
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

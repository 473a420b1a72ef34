// "fill" adds jobs until the database refuses one, and prints their number.
// "drain" runs all jobs, then cleans the queue, and prints how many ran.
'use strict';
const {Queue, Worker} = require('bullmq');

const url = new URL(process.env.QUEUE_URL);
const connection = {host: url.hostname, port: Number(url.port), db: Number(url.pathname.slice(1))};
const queue = new Queue('full', {connection});
const MOST_JOBS = 100000;

async function fill() {
  for (let sent = 0; sent < MOST_JOBS; sent++) {
    try {
      await queue.add('job', {text: 'x'.repeat(4000)});
    } catch (error) {
      if (error.message.includes('OOM')) return sent;
      throw error;
    }
  }
  throw new Error('the database never became full');
}

async function drain() {
  await queue.pause();
  await queue.resume();
  const jobs = await queue.getWaitingCount();
  let ran = 0;
  const run = async (job) => {
    await job.updateProgress(50);
    await job.extendLock(job.token, 30000);
  };
  const worker = new Worker('full', run, {connection, concurrency: 10});
  await new Promise((resolve, reject) => {
    worker.on('completed', () => ++ran === jobs && resolve());
    worker.on('failed', (job, error) => reject(error));
    worker.on('error', reject);
  });
  await worker.close();
  await queue.clean(0, 10, 'completed');
  await queue.obliterate();
  return ran;
}

({fill, drain})[process.argv[2]]().then(async (jobs) => {
  console.log(jobs);
  await queue.close();
}, (error) => {
  console.error(error);
  process.exit(1);
});

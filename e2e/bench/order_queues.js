// Runs empty BullMQ jobs for order_speed.py. All queues and workers share one connection.
// Arguments: the port, the seconds, the queue of a parent whose flow runs first (or ""), and the names of the queues.
'use strict';

const { FlowProducer, Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

const BACKLOG = 16; // of each queue
const WARM_UP_JOBS = 150;

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function until(condition) {
  while (!await condition()) await new Promise((resolve) => setTimeout(resolve, 10));
}

async function main(port, seconds, parentQueue, ...names) {
  const connection = new Redis(Number(port), '127.0.0.1', { maxRetriesPerRequest: null });
  let added = 0;
  let done = 0;
  let feeding = true;
  for (const name of names) {
    const queue = new Queue(name, { connection });
    const add = () => {
      added += 1;
      queue.add('empty', {}).catch(fail);
    };
    new Worker(name, async () => {}, { connection, concurrency: 4 }).on('error', fail).on('completed', (job) => {
      if (job.name !== 'empty') return;
      done += 1;
      if (feeding) add();
    });
    for (let n = 0; n < BACKLOG; n += 1) add();
  }
  if (parentQueue) {
    const children = [{ name: 'child', queueName: names[0] }];
    const { job } = await new FlowProducer({ connection }).add({ name: 'parent', queueName: parentQueue, children });
    await until(() => job.isWaiting());
  }
  const warm = done + WARM_UP_JOBS;
  await until(() => done >= warm);
  const [first, began] = [done, performance.now()];
  await until(() => performance.now() - began >= 1000 * seconds);
  console.log(JSON.stringify({ ops_per_s: 1000 * (done - first) / (performance.now() - began) }));
  feeding = false;
  await until(() => done >= added);
  process.exit(0);
}

main(...process.argv.slice(2)).catch(fail);

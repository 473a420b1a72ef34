// Two BullMQ queues share one connection. After many ordinary jobs, children in one get parents in the other.
// Arguments: the port, and the names of both queues.
'use strict';

const assert = require('node:assert');
const { FlowProducer, Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

const ORDINARY_JOBS = 150;
const FLOWS = 5;
const JOBS_BESIDE_A_FLOW = 30;

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main(port, ...names) {
  const connection = new Redis(Number(port), '127.0.0.1', { maxRetriesPerRequest: null });
  const queues = names.map((name) => new Queue(name, { connection }));
  const flows = new FlowProducer({ connection });
  const perform = async (job) => (job.name === 'parent' ? Object.values(await job.getChildrenValues()) : job.data.number);
  let unfinished = 0;
  const workers = names.map((name) => new Worker(name, perform, { connection, concurrency: 8, autorun: false })
    .on('completed', () => { unfinished -= 1; })
    .on('failed', (_, error) => fail(error))
    .on('error', fail));

  async function addToBoth(count) {
    unfinished += 2 * count;
    await Promise.all(queues.map((queue) => queue.addBulk(Array.from({ length: count }, () => ({ name: 'plain', data: {} })))));
  }

  // The workers start last, so that both are busy when a child finishes.
  await addToBoth(ORDINARY_JOBS);
  const parents = [];
  for (let number = 0; number < FLOWS; number += 1) {
    unfinished += 2;
    const children = [{ name: 'child', queueName: names[1], data: { number } }];
    parents.push((await flows.add({ name: 'parent', queueName: names[0], children })).job.id);
    await addToBoth(JOBS_BESIDE_A_FLOW);
  }
  for (const worker of workers) worker.run().catch(fail);
  while (unfinished > 0) await new Promise((resolve) => setTimeout(resolve, 20));

  for (const [number, id] of parents.entries()) assert.deepStrictEqual((await queues[0].getJob(id)).returnvalue, [number]);
  await Promise.all([...workers, ...queues, flows].map((part) => part.close()));
  await connection.quit();
}

main(...process.argv.slice(2)).catch(fail);

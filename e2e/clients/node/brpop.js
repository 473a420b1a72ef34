// A queue of LPUSH and BRPOP with ioredis: the producer, or with the argument "worker" a worker.
// ../programs.py describes their environment.
'use strict';

const fs = require('node:fs');
const readline = require('node:readline');
const Redis = require('ioredis');

function journal(verb, number) {
  fs.appendFileSync(process.env.JOURNAL, `${verb} ${number}\n`);
}

// ioredis reconnects after the loss of a proxy, and repeats what had no reply.
function connect(url) {
  return new Redis(url, { maxRetriesPerRequest: null }).on('error', (error) => console.log(`lost a proxy: ${error.message}`));
}

async function work() {
  const redis = connect(process.env.WORKER_URL);
  process.on('SIGTERM', () => process.exit(0));
  for (;;) {
    const [, job] = await redis.brpop('plain-jobs', 0); // a null would throw a TypeError
    journal('ran', job);
  }
}

async function produce() {
  const redis = connect(process.env.PRODUCER_URL);
  for await (const number of readline.createInterface({ input: process.stdin })) {
    await redis.lpush('plain-jobs', number);
    journal('sent', number);
  }
  await redis.quit();
}

(process.argv[2] === 'worker' ? work() : produce()).catch((error) => {
  console.error(error);
  process.exit(1);
});

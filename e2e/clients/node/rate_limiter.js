// Bursts of requests at two proxies, through sliding-window-rate-limiter. Its script names each request by TIME.
'use strict';

const assert = require('node:assert');
const { pathToFileURL } = require('node:url');
const Redis = require('ioredis');

const LIMIT = 20;
const REQUESTS = 1000;
const WINDOW_MS = 600_000; // no request leaves the window during the test

async function checkBursts(limiters, atOnce) {
  const key = `limit:${atOnce}`;
  const tokens = [];
  for (let sent = 0; sent < REQUESTS; sent += atOnce) {
    const burst = Array.from({ length: atOnce }, (_, i) => limiters[i % limiters.length].reserve(key, LIMIT));
    tokens.push(...(await Promise.all(burst)).map((result) => result.token).filter(Boolean));
  }
  assert.strictEqual(tokens.length, LIMIT, `admitted ${tokens.length} requests, ${atOnce} at a time`);
  assert.strictEqual(new Set(tokens).size, LIMIT, 'two requests have the same token');
  assert.strictEqual((await limiters[0].cancel(key, tokens[0])).canceled, 1);
  assert.strictEqual((await limiters[1].check(key, LIMIT)).usage, LIMIT - 1);
}

async function main(ports) {
  // The library is an ES module, and only require() searches NODE_PATH.
  const { SlidingWindowRateLimiter } = await import(pathToFileURL(require.resolve('sliding-window-rate-limiter')));
  const connections = ports.map((port) => new Redis(Number(port), '127.0.0.1'));
  const limiters = connections.map((redis) => SlidingWindowRateLimiter.createLimiter({ redis, interval: WINDOW_MS }));
  for (const atOnce of [10, 100, REQUESTS]) {
    await checkBursts(limiters, atOnce);
  }
  await Promise.all(connections.map((redis) => redis.quit()));
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});

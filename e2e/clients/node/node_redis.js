// A session of node-redis, as an application would have it, RESP2 and RESP3. Usage: node node_redis.js PORT PORT
// REDIS_PACKAGE=redis6 chooses version 6.
'use strict';

const { WatchError, createClient, createClientPool, defineScript } = require(process.env.REDIS_PACKAGE || 'redis');
const { LIMITER, RELEASE, Inbox, errorOf, expect, play } = require('./session.js');

// As the library's documentation defines a script with one key.
const limit = defineScript({
  SCRIPT: LIMITER,
  NUMBER_OF_KEYS: 1,
  parseCommand(parser, key, calls, windowMs) {
    parser.pushKey(key);
    parser.push(String(calls), String(windowMs));
  },
  transformReply: (reply) => reply === 1,
});

function options(port, RESP) {
  return { RESP, socket: { host: '127.0.0.1', port, connectTimeout: 20_000, socketTimeout: 30_000, reconnectStrategy: false }, scripts: { limit } };
}

async function strings(client) {
  expect('set', await client.set('no:s', 'v', { PX: 100_000, NX: true }), 'OK');
  expect('set nx', await client.set('no:s', 'w', { NX: true }), null);
  expect('get', await client.get('no:s'), 'v');
  await client.mSet({ 'no:a': '1', 'no:b': '2' });
  expect('mGet', await client.mGet(['no:a', 'no:none', 'no:b']), ['1', null, '2']);
  expect('commands of one tick', await Promise.all([client.incr('no:a'), client.incr('no:a'), client.get('no:a')]), [2, 3, '3']);
  const found = [];
  for await (const keys of client.scanIterator({ MATCH: 'no:*' })) found.push(...keys);
  expect('scanIterator', found.sort(), ['no:a', 'no:b', 'no:s']);
}

async function transactions(client, other) {
  expect('multi', await client.multi().set('no:n', '1').incr('no:n').get('no:n').exec(), ['OK', 2, '2']);
  expect('pipeline', await client.multi().incr('no:n').ping().execAsPipeline(), [3, 'PONG']);
  const failed = await errorOf('a transaction with an error', client.multi().set('no:t', 'text').incr('no:t').get('no:t').exec());
  expect('its replies', [failed.errorIndexes, failed.replies[2]], [[1], 'text']);
  await client.watch('no:n');
  await other.set('no:n', '10');
  expect('disturbed', (await errorOf('a watched key', client.multi().incr('no:n').exec())) instanceof WatchError, true);
  await client.watch('no:n');
  expect('undisturbed', await client.multi().incr('no:n').exec(), [11]);
}

// Concurrent transactions with WATCH need connections of their own: the pool lends them.
async function isolated(port, RESP) {
  const pool = await createClientPool(options(port, RESP), { maximum: 4, acquireTimeout: 30_000 }).on('error', () => {}).connect();
  await pool.set('no:balance', '0');
  const deposit = () => pool.execute(async (client) => {
    for (;;) {
      await client.watch('no:balance');
      const balance = Number(await client.get('no:balance'));
      try {
        return await client.multi().set('no:balance', String(balance + 1)).exec();
      } catch (error) {
        if (!(error instanceof WatchError)) throw error;
      }
    }
  });
  await Promise.all(Array.from({ length: 10 }, deposit));
  expect('the balance', await pool.get('no:balance'), '10');
  pool.destroy();
}

async function scripts(client, other) {
  const allowed = await Promise.all(Array.from({ length: 8 }, (_, i) => (i % 2 ? client : other).limit('no:rate', 3, 100_000)));
  expect('allowed calls', allowed.filter(Boolean).length, 3);
  await client.scriptFlush();
  expect('after SCRIPT FLUSH', await client.limit('no:rate', 3, 100_000), false);
  await client.set('no:lock', 'mine', { PX: 100_000, NX: true });
  const release = (token) => client.eval(RELEASE, { keys: ['no:lock'], arguments: [token] });
  expect('release of a lock', [await release('theirs'), await release('mine')], [0, 1]);
  const sha = await client.scriptLoad(RELEASE);
  expect('evalSha', await other.evalSha(sha, { keys: ['no:lock'], arguments: ['mine'] }), 0);
  expect('a script in a transaction', await client.multi().limit('no:again', 1, 1000).exec(), [true]);
}

async function messages(client, other) {
  const subscriber = await client.duplicate().on('error', () => {}).connect();
  const [inbox, patterns, shards] = [new Inbox(), new Inbox(), new Inbox()];
  await subscriber.subscribe('no:news', (...message) => inbox.add(...message));
  await subscriber.pSubscribe('no:n*', (...message) => patterns.add(...message));
  await subscriber.sSubscribe('no:shard', (...message) => shards.add(...message));
  expect('publish', await other.publish('no:news', 'hello'), 2);
  expect('message', await inbox.next(), ['hello', 'no:news']);
  expect('message of a pattern', await patterns.next(), ['hello', 'no:news']);
  expect('publish in a transaction', await other.multi().set('no:sent', '1').publish('no:news', 'again').exec(), ['OK', 2]);
  expect('its message', await inbox.next(), ['again', 'no:news']);
  expect('sPublish', await other.sPublish('no:shard', 'sharded'), 1);
  expect('message of a shard channel', await shards.next(), ['sharded', 'no:shard']);
  await subscriber.unsubscribe('no:news');
  await subscriber.pUnsubscribe('no:n*');
  await subscriber.sUnsubscribe('no:shard');
  expect('another command', String(await subscriber.get('no:b')), '2'); // version 5 returns a Buffer here
  subscriber.destroy();
}

async function cache(port, other) {
  const cached = await createClient({ ...options(port, 3), clientSideCache: { ttl: 0 } }).on('error', () => {}).connect();
  const hits = () => cached.clientSideCache.stats().hitCount;
  for (const value of ['1', '2', null]) {
    await (value === null ? other.flushAll() : other.set('no:cached', value));
    for (;;) { // until the cache answers with the new value; play() bounds the time
      const before = hits();
      if (await cached.get('no:cached') === value && hits() > before) break;
      await new Promise((done) => setTimeout(done, 1));
    }
  }
  cached.destroy();
}

play(async (ports) => {
  for (const RESP of [2, 3]) {
    const [client, other] = await Promise.all(ports.map((port) => createClient(options(port, RESP)).on('error', () => {}).connect()));
    await strings(client);
    await transactions(client, other);
    await isolated(ports[0], RESP);
    await scripts(client, other);
    await messages(client, other);
    await cache(ports[0], other);
    expect('flushAll', await client.flushAll(), 'OK');
    client.destroy();
    other.destroy();
  }
});

// A session of Redisson on a calm cluster. Usage: java RedissonSession.java PORT PORT

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.*;
import org.redisson.api.map.event.EntryExpiredListener;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

public class RedissonSession {
  private static final int WAIT_S = 20;
  private final RedissonClient client;
  private final RedissonClient other;

  private RedissonSession(String port, String otherPort) {
    client = connect(port);
    other = connect(otherPort);
  }

  private static RedissonClient connect(String port) {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://127.0.0.1:" + port).setTimeout(WAIT_S * 1000).setConnectTimeout(WAIT_S * 1000)
        .setConnectionMinimumIdleSize(1).setConnectionPoolSize(4);
    config.setMinCleanUpDelay(1).setMaxCleanUpDelay(2);
    return Redisson.create(config);
  }

  private static void expect(String what, Object got, Object want) {
    if (!Objects.equals(got, want)) {
      throw new AssertionError(what + ": " + got + ", not " + want);
    }
  }

  private void buckets() {
    RBucket<String> bucket = client.getBucket("bucket");
    expect("trySet", bucket.setIfAbsent("a", Duration.ofMinutes(1)), true);
    expect("trySet again", bucket.setIfAbsent("b"), false);
    expect("the other proxy's value", other.getBucket("bucket").get(), "a");
    expect("compareAndSet", bucket.compareAndSet("a", "b"), true);
    expect("compareAndSet of an old value", bucket.compareAndSet("a", "c"), false);
    expect("compareAndSet of nothing", client.getBucket("absent").compareAndSet(null, "a"), true);
    expect("getAndSet", bucket.getAndSet("c", Duration.ofMinutes(1)), "b");
    expect("remainTimeToLive", bucket.remainTimeToLive() > 30_000, true);
    expect("getAndDelete", bucket.getAndDelete(), "c");
    client.getBuckets().set(Map.of("x", 1, "y", 2));
    expect("several buckets", client.getBuckets().get("x", "y", "none"), Map.of("x", 1, "y", 2));
    expect("trySet of several", client.getBuckets().trySet(Map.of("y", 3, "z", 3)), false);
  }

  private void bucketAsLock() {
    RBucket<String> lock = client.getBucket("lock");
    RBucket<String> rival = other.getBucket("lock");
    expect("lock", lock.setIfAbsent("mine", Duration.ofSeconds(30)), true);
    expect("lock of another", rival.setIfAbsent("theirs", Duration.ofSeconds(30)), false);
    expect("release by another", rival.compareAndSet("theirs", null), false);
    expect("release", lock.compareAndSet("mine", null), true);
    expect("lock after the release", rival.setIfAbsent("theirs", Duration.ofSeconds(30)), true);
  }

  private void locks() {
    RLock lock = client.getLock("rlock");
    RLock rival = other.getLock("rlock");
    expect("tryLock, twice", lock.tryLock() && lock.tryLock(), true);
    expect("getHoldCount", lock.getHoldCount(), 2);
    lock.unlock();
    expect("tryLock by another", rival.tryLock(), false);
    lock.unlock();
    expect("tryLock after the last unlock", rival.tryLock(), true);
    expect("forceUnlock", lock.forceUnlock() && !rival.isLocked(), true);

    RLock fair = client.getFairLock("fair");
    expect("a fair lock", fair.tryLock() && !other.getFairLock("fair").tryLock(), true);
    fair.unlock();

    RReadWriteLock mine = client.getReadWriteLock("rw");
    RReadWriteLock theirs = other.getReadWriteLock("rw");
    expect("two readers", mine.readLock().tryLock() && theirs.readLock().tryLock(), true);
    mine.readLock().unlock();
    expect("a writer beside a reader", mine.writeLock().tryLock(), false);
    theirs.readLock().unlock();
    expect("a writer alone", mine.writeLock().tryLock(), true);
    expect("a reader beside a writer", theirs.readLock().tryLock(), false);
    mine.writeLock().unlock();
  }

  private void rateLimiter() {
    RRateLimiter limiter = client.getRateLimiter("limiter");
    expect("trySetRate", limiter.trySetRate(RateType.OVERALL, 3, Duration.ofHours(1)), true);
    expect("permits within the rate", limiter.tryAcquire(2) && other.getRateLimiter("limiter").tryAcquire(), true);
    expect("a permit beyond the rate", limiter.tryAcquire(), false);
  }

  private void numbers() {
    RAtomicLong number = client.getAtomicLong("long");
    expect("incrementAndGet", number.incrementAndGet(), 1L);
    expect("compareAndSet of a number", number.compareAndSet(1, 5), true);
    expect("getAndAdd", number.getAndAdd(2), 5L);
    expect("getAndDelete of a number", number.getAndDelete(), 7L);
    expect("addAndGet of a double", client.getAtomicDouble("double").addAndGet(1.5), 1.5);
    RIdGenerator ids = client.getIdGenerator("ids");
    expect("ids", ids.tryInit(10, 100) && ids.nextId() == 10 && ids.nextId() == 11, true);
    RBitSet bits = client.getBitSet("bits");
    bits.set(3, 6);
    expect("bits", bits.cardinality() + " " + bits.length(), "3 6");
  }

  private void scriptsAndBatches() {
    String script = "return redis.call('INCRBY', KEYS[1], ARGV[1])";
    RScript scripts = client.getScript(StringCodec.INSTANCE);
    expect("eval", scripts.eval(RScript.Mode.READ_WRITE, script, RScript.ReturnType.LONG, List.of("script"), 4), 4L);
    String sha = scripts.scriptLoad(script);
    expect("evalSha", other.getScript(StringCodec.INSTANCE).evalSha(RScript.Mode.READ_WRITE, sha, RScript.ReturnType.LONG, List.of("script"), 4), 8L);
    for (BatchOptions.ExecutionMode mode : List.of(BatchOptions.ExecutionMode.IN_MEMORY, BatchOptions.ExecutionMode.IN_MEMORY_ATOMIC)) {
      RBatch batch = client.createBatch(BatchOptions.defaults().executionMode(mode));
      batch.getAtomicLong(mode.name()).incrementAndGetAsync();
      batch.getAtomicLong(mode.name()).addAndGetAsync(4);
      expect("a batch " + mode, batch.execute().getResponses(), List.of(1L, 5L));
    }
  }

  private void topics() throws InterruptedException {
    BlockingQueue<String> messages = new LinkedBlockingQueue<>();
    client.getTopic("news").addListener(String.class, (channel, message) -> messages.add(channel + " " + message));
    expect("receivers", other.getTopic("news").publish("hello"), 1L);
    expect("message", messages.poll(WAIT_S, TimeUnit.SECONDS), "news hello");
    client.getPatternTopic("s*").addListener(String.class, (pattern, channel, message) -> messages.add(pattern + " " + message));
    expect("receivers of a pattern", other.getTopic("sport").publish("goal"), 1L);
    expect("message of a pattern", messages.poll(WAIT_S, TimeUnit.SECONDS), "s* goal");
  }

  /** They wait for messages of whoever releases them. A semaphore with one permit is a lock. */
  private void semaphores() throws InterruptedException {
    RSemaphore semaphore = client.getSemaphore("semaphore");
    expect("trySetPermits", semaphore.trySetPermits(1), true);
    expect("tryAcquire", semaphore.tryAcquire(), true);
    expect("tryAcquire by another", other.getSemaphore("semaphore").tryAcquire(), false);
    RCountDownLatch latch = client.getCountDownLatch("latch");
    expect("trySetCount", latch.trySetCount(1), true);
    Thread releaser = new Thread(() -> {
      other.getSemaphore("semaphore").release();
      other.getCountDownLatch("latch").countDown();
    });
    releaser.start();
    expect("acquire after the release", semaphore.tryAcquire(Duration.ofSeconds(WAIT_S)), true);
    expect("await", latch.await(WAIT_S, TimeUnit.SECONDS), true);
    releaser.join();
  }

  // The clean-up script stops announcing entries when PUBLISH answers 0.
  private void expiryListener() throws InterruptedException {
    final int entries = 50;
    BlockingQueue<Integer> expired = new LinkedBlockingQueue<>();
    other.getMapCache("sessions").addListener((EntryExpiredListener<Integer, String>) event -> expired.add(event.getKey()));
    RMapCache<Integer, String> sessions = client.getMapCache("sessions");
    for (int key = 0; key < entries; key++) {
      sessions.fastPut(key, "value", 500, TimeUnit.MILLISECONDS);
    }
    Set<Integer> heard = new HashSet<>();
    for (Integer key; heard.size() < entries && (key = expired.poll(WAIT_S, TimeUnit.SECONDS)) != null; ) {
      heard.add(key);
    }
    expect("expired entries that the listener hears", heard.size(), entries);
  }

  private void play() throws InterruptedException {
    buckets();
    bucketAsLock();
    locks();
    rateLimiter();
    numbers();
    scriptsAndBatches();
    topics();
    semaphores();
    client.getKeys().flushall();
    expect("keys after flushall", client.getKeys().count(), 0L);
    expiryListener();  // its clean-up task creates keys from now on
  }

  public static void main(String[] ports) {
    int status = 0;
    try {
      new RedissonSession(ports[0], ports[1]).play();
    } catch (Throwable e) {
      e.printStackTrace();
      status = 1;
    }
    Runtime.getRuntime().halt(status);  // Redisson's threads would go on for seconds
  }
}

// Workers at two proxies take jobs from an RBlockingQueue. Each job raises a counter under an RLock, by a read and a write.
// ../programs.py describes the environment.

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.redisson.Redisson;
import org.redisson.api.*;
import org.redisson.config.Config;

public class RedissonLocks {
  private static final int WAIT_S = 40;
  private static final int MAX_JOBS = 100_000;
  private static final Semaphore done = new Semaphore(0);
  private static final AtomicInteger holders = new AtomicInteger();

  private static RedissonClient connect(String variable) {
    Config config = new Config();
    config.useSingleServer().setAddress(System.getenv(variable)).setTimeout(WAIT_S * 1000).setConnectTimeout(WAIT_S * 1000)
        .setSubscriptionTimeout(WAIT_S * 1000).setConnectionMinimumIdleSize(1).setConnectionPoolSize(8);
    return Redisson.create(config);
  }

  private static void check(boolean condition, String problem) {
    if (!condition) {
      throw new AssertionError(problem);
    }
  }

  private static void journal(String verb, int number) throws IOException {
    Files.writeString(Path.of(System.getenv("JOURNAL")), verb + " " + number + "\n", StandardOpenOption.APPEND);
  }

  /** A fail-over can lose the message of a release. lock() would then sleep until the lease ends, so this tries every second. */
  private static void acquire(RLock lock) throws InterruptedException {
    for (int second = 0; !lock.tryLock(1, TimeUnit.SECONDS); second++) {
      check(second < WAIT_S, "the lock does not become free");
    }
  }

  private static void work(RedissonClient client) {
    RBlockingQueue<Integer> jobs = client.getBlockingQueue("jobs");
    RLock lock = client.getLock("lock");
    RAtomicLong counter = client.getAtomicLong("counter");
    try {
      for (int i = 0; i < MAX_JOBS; i++) {
        int number = jobs.take();
        acquire(lock);
        check(holders.incrementAndGet() == 1, "two workers hold the lock");
        long before = counter.get();
        Thread.sleep(10);  // lets the other workers reach the lock
        counter.set(before + 1);
        holders.decrementAndGet();
        lock.unlock();  // throws if the lock was lost
        journal("ran", number);
        done.release();
      }
    } catch (IOException | InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  private static void produce(RedissonClient client, RedissonClient other) throws Exception {
    RLock kept = client.getLock("kept");
    kept.lock();  // Redisson's watchdog renews it throughout
    int sent = 0;
    for (Scanner input = new Scanner(System.in); input.hasNextInt(); sent++) {
      int number = input.nextInt();
      client.getBlockingQueue("jobs").put(number);
      journal("sent", number);
      check(!other.getLock("kept").tryLock(), "another client took a lock that is held");
    }
    check(done.tryAcquire(sent, WAIT_S, TimeUnit.SECONDS), "the last jobs do not end");
    long counted = client.getAtomicLong("counter").get();
    check(counted == sent, "the counter is " + counted + " after " + sent + " jobs");
    kept.unlock();
    check(other.getLock("kept").tryLock(), "a released lock is not free");
  }

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    RedissonClient client = connect("PRODUCER_URL");
    RedissonClient other = connect("WORKER_URL");
    for (RedissonClient worker : List.of(client, client, other, other)) {
      new Thread(() -> work(worker)).start();
    }
    produce(client, other);
    Runtime.getRuntime().halt(0);  // the workers still wait for jobs
  }
}

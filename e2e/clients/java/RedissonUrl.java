// Prints the key "greeting" with Redisson. Usage: java RedissonUrl.java URL

import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

public class RedissonUrl {
  private static final int WAIT_MS = 30_000;

  public static void main(String[] args) {
    Config config = new Config();
    config.useSingleServer().setAddress(args[0]).setTimeout(WAIT_MS).setConnectTimeout(WAIT_MS).setConnectionMinimumIdleSize(1);
    RedissonClient client = Redisson.create(config);
    try {
      System.out.println(client.<String>getBucket("greeting", StringCodec.INSTANCE).get());
    } finally {
      client.shutdown();
    }
  }
}

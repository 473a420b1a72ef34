// Lettuce's cluster client against a proxy with redis-mode=cluster. Usage: LettuceCluster.java PORT
import io.lettuce.core.KeyScanCursor;
import io.lettuce.core.ReadFrom;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.cluster.models.partitions.ClusterPartitionParser;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;

public class LettuceCluster {
  static void expect(String what, Object got, Object want) {
    if (!String.valueOf(got).equals(String.valueOf(want))) throw new AssertionError(what + ": " + got + ", not " + want);
  }

  public static void main(String[] args) {
    try (var client = RedisClusterClient.create("redis://127.0.0.1:" + args[0]); var connection = client.connect()) {
      connection.setReadFrom(ReadFrom.REPLICA_PREFERRED);
      var redis = connection.sync();
      client.refreshPartitions();
      var node = client.getPartitions().getPartition(0);
      expect("the only node", List.of(client.getPartitions().size(), node.getUri().getHost(), node.getSlots().size()),
          List.of(1, "localhost", SlotHash.SLOT_COUNT));
      expect("myid", redis.clusterMyId(), node.getNodeId());
      expect("shards", ClusterPartitionParser.parse(redis.clusterShards()).getPartition(0).getNodeId(), node.getNodeId());
      expect("mset", redis.mset(Map.of("lettuce:a", "1", "lettuce:b", "2")), "OK");
      expect("mget", redis.mget("lettuce:a", "lettuce:b").get(1).getValue(), "2");
      expect("keys in a slot", redis.clusterGetKeysInSlot(SlotHash.getSlot("lettuce:a"), 10), List.of("lettuce:a"));
      var scanned = new TreeSet<String>();
      var options = ScanArgs.Builder.matches("lettuce:*").limit(1000);
      for (KeyScanCursor<String> page = redis.scan(options); ; page = redis.scan(page, options)) {
        scanned.addAll(page.getKeys());
        if (page.isFinished()) break;
      }
      expect("scan", scanned, List.of("lettuce:a", "lettuce:b"));
    }
  }
}

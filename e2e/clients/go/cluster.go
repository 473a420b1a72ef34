package main

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// clusterSession uses the cluster client against a proxy with redis-mode=cluster.
func clusterSession(ctx context.Context, address string, protocol int) {
	// ReadOnly makes it send READONLY on every connection.
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{address}, Protocol: protocol, ReadOnly: true, ReadTimeout: readTimeout})
	defer c.Close()
	expect := session{}.expect
	expect("cluster flushall", c.FlushAll(ctx).Err(), nil)
	slots, err := c.ClusterSlots(ctx).Result()
	expect("cluster slots", err, nil)
	expect("the only range", []any{len(slots), slots[0].Start, slots[0].End, slots[0].Nodes[0].Addr}, []any{1, 0, 16383, address})
	shards, err := c.ClusterShards(ctx).Result()
	expect("cluster shards", err, nil)
	expect("the only node", shards[0].Nodes[0].ID, slots[0].Nodes[0].ID)
	_, err = c.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, "near", 1, 0)
		p.Set(ctx, "far", 2, 0)
		return nil
	})
	expect("cluster pipeline", err, nil)
	_, err = c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, "far")
		p.RPush(ctx, "{far}list", "a")
		return nil
	})
	expect("cluster transaction", err, nil)
	expect("cluster get", c.Get(ctx, "far").Val(), "3")
	expect("cluster dbsize", c.DBSize(ctx).Val(), 3)
	slot := int(c.ClusterKeySlot(ctx, "far").Val())
	expect("keys in a slot", c.ClusterCountKeysInSlot(ctx, slot).Val(), 2)
	expect("cluster script", redis.NewScript("return redis.call('get', KEYS[1])").Run(ctx, c, []string{"near"}).Val(), "1")
}

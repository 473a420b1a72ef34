#include "cmd/kdb-kv/settings.h"

#include "pkg/config/addresses.h"

namespace kdb {

void AddKvSettings(config::Settings& s, server::KvOptions* kv, rocks::Options* rocks,
                   uint64_t* apply_level) {
  raftnode::Options& raft = kv->member.raft;
  s.Add("meta", &kv->meta_seeds, "host:port of meta servers, comma-separated (required)",
        config::IsPeerAddress);
  s.Add("reader-threads", &kv->reader_threads, "Threads that execute reads", 1, 256);
  s.Add("prefetch-threads", &kv->prefetch_threads,
        "Threads, and commands at a time, that read uncached records ahead while the disk is slow; "
        "0: none",
        0, 256);
  s.Add("lease-reads", &raft.lease_reads,
        "Let a leader serve reads without a round trip to its followers. This relies on clock "
        "rates. Set it on all members of a group");
  s.AddBytes("log-cache", &raft.log_cache_bytes, "Memory for the newest Raft log entries", 1 << 20,
             4ull << 30);
  s.AddBytes("log-keep", &raft.log_keep_bytes, "Applied log entries kept for slow followers", 0,
             64ull << 30);
  s.AddBytes("log-hold", &raft.log_hold_bytes,
             "Log retention: the most log kept for a lagging member or a backup. A member further "
             "behind needs a snapshot. The default grows to 5 % of the disk, up to 64GiB",
             0, 1ull << 40);
  s.AddBytes("snapshot-rate", &kv->member.snapshot_bytes_per_second,
             "Bytes per second for sending snapshots and backups; 0: no limit", 0, 1ull << 40);
  s.AddBytes(
      "flush-log", &raft.flush_log_bytes,
      "Flush the state to disk after this much log. A restart replays the log since the last flush",
      1 << 20, 4ull << 30);
  s.AddPercent("disk-warn", &raft.disk.warn_percent,
               "Disk usage in percent that triggers a warning");
  s.AddPercent("disk-full", &raft.disk.full_percent,
               "Disk usage in percent at which writes that add data are refused");
  s.AddBytes("hash-check-rate", &kv->hash_check.bytes_per_second,
             "Bytes per second that a replica reads for hash-check; 0: no limit", 0, 1ull << 40);
  s.AddBytes("block-cache", &rocks->block_cache_bytes,
             "Memory for blocks that RocksDB has read from disk", 1 << 20, 1ull << 40);
  s.AddBytes("memtable", &rocks->memtable_bytes, "Size of a RocksDB write buffer; there can be two",
             1 << 20, 4ull << 30);
  s.AddBytes(
      "record-cache", &kv->record_cache_bytes,
      "Memory for recent writes, which go to RocksDB in bulk. More memory makes writes faster", 0,
      1ull << 40);
  s.AddBytes("key-cache", &kv->key_cache_bytes,
             "Memory for tracking which keys exist, so that an overwrite needs no lookup; 0: off",
             0, 1ull << 40);
  s.AddBytes("value-cache", &kv->value_cache_bytes,
             "Memory for caching scripts, and records of up to 4 KiB; 0: off", 0, 1ull << 40);
  s.AddBytes(
      "op-memory", &kv->shard.local.op_memory,
      "Memory for the writes and replies of one transaction or script. The leader's value applies",
      1 << 20, 1ull << 40);
  s.AddBytes("max-in-flight", &kv->max_in_flight_bytes,
             "Memory for large requests, and as much again for large replies. Above this limit, "
             "requests wait",
             1 << 20, 1ull << 40);
  // For tests: the server passes for one of the previous release.
  s.Add("max-apply-level", apply_level, "", shard::kFloor.groups, kv::kApplyLevel);
}

}  // namespace kdb

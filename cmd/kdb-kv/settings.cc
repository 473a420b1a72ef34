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
        "Threads that read cold records side by side; 0: none", 0, 256);
  s.Add("lease-reads", &raft.lease_reads,
        "A leader with a lease reads without asking its followers; relies on the rates of clocks");
  s.AddBytes("log-cache", &raft.log_cache_bytes, "Newest log entries kept in memory", 1 << 20,
             4ull << 30);
  s.AddBytes("log-keep", &raft.log_keep_bytes, "Applied log entries kept for slow followers", 0,
             64ull << 30);
  s.AddBytes("log-hold", &raft.log_hold_bytes, "Maximum log kept for members that still need it", 0,
             1ull << 40);
  s.AddBytes("snapshot-rate", &kv->member.snapshot_bytes_per_second,
             "Bytes per second for sending snapshots to other members; 0: no limit", 0, 1ull << 40);
  s.AddBytes("flush-log", &raft.flush_log_bytes,
             "Log written since the last flush that triggers the next one", 1 << 20, 4ull << 30);
  s.AddPercent("disk-warn", &raft.disk.warn_percent,
               "Disk usage in percent that triggers a warning");
  s.AddPercent("disk-full", &raft.disk.full_percent,
               "Disk usage in percent at which writes that add data are refused");
  s.AddBytes("hash-check-rate", &kv->hash_check.bytes_per_second,
             "Bytes per second that a replica reads for hash-check; 0: no limit", 0, 1ull << 40);
  s.AddBytes("block-cache", &rocks->block_cache_bytes, "RocksDB block cache", 1 << 20, 1ull << 40);
  s.AddBytes("memtable", &rocks->memtable_bytes, "RocksDB memtable", 1 << 20, 4ull << 30);
  s.AddBytes("record-cache", &kv->record_cache_bytes,
             "Memory for the newest records, which RocksDB gets later and in bulk", 0, 1ull << 40);
  s.AddBytes("key-cache", &kv->key_cache_bytes,
             "Memory for knowing which keys RocksDB has; 0: every write asks it", 0, 1ull << 40);
  s.AddBytes("value-cache", &kv->value_cache_bytes,
             "Memory for short values that are read; 0: every read asks RocksDB", 0, 1ull << 40);
  s.AddBytes("op-memory", &kv->shard.local.op_memory,
             "Memory for the writes and replies of one transaction or script", 1 << 20, 1ull << 40);
  s.AddBytes("max-in-flight", &kv->max_in_flight_bytes,
             "Memory for large requests of all proxies, and for large replies; above it, they wait",
             1 << 20, 1ull << 40);
  // The server passes for one of an earlier release: e2e/faults/upgrade_test.py.
  s.Add("max-apply-level", apply_level, "", 0, kv::kApplyLevel);
}

}  // namespace kdb

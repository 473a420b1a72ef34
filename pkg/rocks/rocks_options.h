// How this folder opens RocksDB: for its own files only, for these names are RocksDB's.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>

#include <memory>
#include <optional>
#include <string>

#include "pkg/rocks/patience.h"
#include "pkg/rocks/rocks_engine.h"

namespace kdb::rocks {

// Tables have this format with every RocksDB, because 7.8 (Debian 12) reads no newer one. That
// alone does not let 7.8 open what 9.10 wrote: no option controls the MANIFEST (README.md).
inline constexpr uint32_t kTableFormat = 5;
inline constexpr rocksdb::ChecksumType kTableChecksum = rocksdb::kXXH3;

// Values from here on lie in files of their own: within a table they make blocks too large for a
// shard of the cache, which every seek nearby would read from disk again.
inline constexpr uint64_t kMinBlobBytes = 32 << 10;

// But for the environment.
rocksdb::Options RocksOptions(const Options& options);
// A compaction needs room for its output beside its input. On a disk below 32 GiB, this shrinks
// files and levels so that one takes about 3 % of the disk. Above 512 GiB, files grow instead.
rocksdb::Options FitToDisk(rocksdb::Options options, uint64_t disk_bytes);

// As OpenRocksEngine of rocks_engine.h. `env` does its file operations on `fs`; shared with copies.
// `patience` is that of its jobs; null: they have none. Without `disk`, the engine ignores the free
// space, and only RocksDB starts compactions. `disk` needs `patience`.
absl::StatusOr<std::unique_ptr<storage::Engine>> OpenRocksEngine(
    FileSystem& fs, const std::string& dir, std::shared_ptr<rocksdb::Env> env,
    rocksdb::Options options, std::shared_ptr<Patience> patience = nullptr,
    obs::Registry* metrics = nullptr, std::optional<DiskLimits> disk = std::nullopt);

}  // namespace kdb::rocks

#include "pkg/rocks/rocks_options.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <sys/resource.h>

#include <algorithm>
#include <initializer_list>
#include <memory>

#include "pkg/rocks/file_checksum.h"
#include "pkg/rocks/space/level0.h"

namespace kdb::rocks {
namespace {

// With blocks of 4 KiB, tables take longer to write, and their index outgrows the cache sooner.
constexpr size_t kBlockBytes = 16 << 10;
constexpr int kCacheShardBits = 4;
constexpr uint64_t kFirstLevelBytes = 512 << 20;
// Files of level 0 that may arrive while it is being compacted.
constexpr int kFilesUntilSlowdown = 12, kFilesUntilStop = 28;
constexpr uint64_t kTablesPerCompaction = 25;  // as in RocksDB
// Blobs get this part of the block cache's memory, as a cache of their own. In a shared cache, each
// value of several megabytes would evict all indexes and filters of a shard.
constexpr uint64_t kBlobCacheDivisor = 8;
// In keys. RocksDB's 1 shares no prefixes. With 16, a look-up decodes most of a small index, and
// does so for each file of level 0.
constexpr int kIndexRestartInterval = 4;
constexpr int kBloomBitsPerKey = 10;
constexpr double kMemtableFilterRatio = 0.02;  // of the memtable
constexpr rlim_t kMostOpenFiles = 16'000, kFewestOpenFiles = 100;
constexpr rlim_t kOtherFiles = 512;  // the log's, and connections to other servers
// Read as a whole at every start, and by who fetches a snapshot.
constexpr uint64_t kMaxManifestBytes = 64 << 20;

// Half of what the process may open is left to its clients (process::FitToDescriptors).
int OpenFiles() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return kFewestOpenFiles;
  const rlim_t others = kOtherFiles + limit.rlim_cur / 16;  // a long log may take a sixteenth
  const rlim_t half = std::max(limit.rlim_cur / 2, others) - others;
  return static_cast<int>(std::clamp(half, kFewestOpenFiles, kMostOpenFiles));
}

rocksdb::CompressionType BestOf(std::initializer_list<rocksdb::CompressionType> wanted) {
  const auto supported = rocksdb::GetSupportedCompressions();
  for (rocksdb::CompressionType type : wanted) {
    if (std::find(supported.begin(), supported.end(), type) != supported.end()) return type;
  }
  return rocksdb::kNoCompression;
}

// With small partitions of indexes and filters, a Get of a new key takes twice as long. But a small
// cache cannot hold all of them, and each cold Get then reads and decompresses whole partitions.
uint64_t PartitionBytes(uint64_t block_cache_bytes) {
  constexpr uint64_t kPartitionsInCache = 8192, kSmallestPartition = 4 << 10,
                     kLargestPartition = 64 << 10;
  return std::clamp<uint64_t>(block_cache_bytes / kPartitionsInCache, kSmallestPartition,
                              kLargestPartition);
}

// New data blocks cannot push indexes and filters out of this part of the cache. With RocksDB's
// half, a cold Get often reads those too. The rest must hold the blocks of a batch's prefetch.
double ProtectedShare(uint64_t cache_bytes) {
  constexpr double kPrefetchBytes = 112 * kBlockBytes, kLeastShare = 0.5, kMostShare = 0.9;
  return std::clamp(1 - kPrefetchBytes / static_cast<double>(cache_bytes), kLeastShare, kMostShare);
}

// A compaction has a buffer of this size for each file of level 0. Together they are no larger than
// the block cache, which follows the server's memory.
size_t ReadaheadBytes(uint64_t block_cache_bytes) {
  constexpr uint64_t kMostBuffers = 64, kLargestBuffer = 2 << 20;
  static_assert(Level0Policy::kMostFiles + kFilesUntilStop < kMostBuffers);
  return std::clamp<uint64_t>(block_cache_bytes / kMostBuffers, kBlockBytes, kLargestBuffer);
}

// A container sees all cores of its node, so the memory limits the number too.
int Compactions(const Options& options) {
  constexpr uint64_t kCachePerCompaction = 64 << 20, kMostCompactions = 4;
  const uint64_t wanted =
      std::min<uint64_t>(options.cores / 2, options.block_cache_bytes / kCachePerCompaction);
  return static_cast<int>(std::clamp<uint64_t>(wanted, 1, kMostCompactions));
}

std::shared_ptr<rocksdb::TableFactory> TableFactory(const Options& options) {
  rocksdb::BlockBasedTableOptions table;
  const uint64_t bytes = options.block_cache_bytes - options.block_cache_bytes / kBlobCacheDivisor;
  table.block_cache = rocksdb::NewLRUCache(bytes, kCacheShardBits, /*strict_capacity_limit=*/false,
                                           ProtectedShare(bytes));
  table.format_version = kTableFormat;
  table.checksum = kTableChecksum;
  table.block_size = kBlockBytes;
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kBloomBitsPerKey));
  // In the cache, so that the memory of many files stays bounded; in partitions, since the filter
  // of a whole file may be larger than a shard of the cache, would not stay there, and be read
  // again by every Get.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.index_block_restart_interval = kIndexRestartInterval;
  table.partition_filters = true;
  table.metadata_block_size = PartitionBytes(options.block_cache_bytes);
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_top_level_index_and_filter = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  return std::shared_ptr<rocksdb::TableFactory>(rocksdb::NewBlockBasedTableFactory(table));
}

}  // namespace

rocksdb::Options RocksOptions(const Options& options) {
  rocksdb::Options rocks;
  rocks.create_if_missing = true;
  rocks.paranoid_checks = true;
  // Of whole files, for copies on their way to other members.
  rocks.file_checksum_gen_factory = std::make_shared<FileChecksumFactory>();
  rocks.write_buffer_size = options.memtable_bytes;
  rocks.max_write_buffer_number = 2;
  // A new key is in no memtable, and to find that out without a filter takes most of a write's
  // time.
  rocks.memtable_whole_key_filtering = true;
  rocks.memtable_prefix_bloom_size_ratio = kMemtableFilterRatio;
  // No memtable_insert_with_hint_prefix_extractor, although batches are sorted: with it, range
  // deletions damage the memtable of RocksDB 7.8.
  rocks.max_background_flushes = 1;
  rocks.max_background_compactions = Compactions(options);
  rocks.max_compaction_bytes = kTablesPerCompaction * rocks.target_file_size_base;
  rocks.table_factory = TableFactory(options);
  rocks.compression = BestOf({rocksdb::kLZ4Compression, rocksdb::kSnappyCompression});
  // The first two are level 0 and the one that it is compacted into: most of what is written goes
  // there, and small databases have no other. The last is for all further ones.
  rocks.compression_per_level = {rocks.compression, rocks.compression,
                                 BestOf({rocksdb::kZSTD, rocks.compression})};
  rocks.compression_opts.level = 1;
  rocks.enable_blob_files = true;
  rocks.min_blob_size = kMinBlobBytes;
  rocks.blob_compression_type = rocks.compression;
  rocks.blob_file_size = rocks.target_file_size_base;
  rocks.blob_cache =
      rocksdb::NewLRUCache(options.block_cache_bytes / kBlobCacheDivisor, /*num_shard_bits=*/0);
  rocks.enable_blob_garbage_collection = false;  // the Reclaimer turns it on for its own jobs
  rocks.level_compaction_dynamic_level_bytes = true;
  rocks.max_open_files = OpenFiles();
  rocks.max_manifest_file_size = kMaxManifestBytes;
  rocks.compaction_readahead_size = ReadaheadBytes(options.block_cache_bytes);
  rocks.level0_file_num_compaction_trigger = Level0Policy::kUsualFiles;
  rocks.level0_slowdown_writes_trigger = Level0Policy::kMostFiles + kFilesUntilSlowdown;
  rocks.level0_stop_writes_trigger = Level0Policy::kMostFiles + kFilesUntilStop;
  rocks.max_bytes_for_level_base = kFirstLevelBytes;
  // The owner flushes at a clean shutdown; after an error a flush would hide it.
  rocks.avoid_flush_during_shutdown = true;
  rocks.allow_concurrent_memtable_write = false;  // one writer
  rocks.allow_fallocate = false;
  rocks.skip_stats_update_on_db_open = true;
  rocks.stats_dump_period_sec = 0;
  rocks.stats_persist_period_sec = 0;
  rocks.keep_log_file_num = 4;
  rocks.max_log_file_size = 4 << 20;
  return rocks;
}

rocksdb::Options FitToDisk(rocksdb::Options options, uint64_t disk_bytes) {
  constexpr uint64_t kLeastFileBytes = 256 << 10, kMostFileBytes = 256 << 20;
  if (options.write_buffer_size <= Options().memtable_bytes) {  // a larger one was set on purpose
    options.write_buffer_size =
        std::min<uint64_t>(options.write_buffer_size, std::max(disk_bytes / 256, kLeastFileBytes));
  }
  uint64_t& file_bytes = options.target_file_size_base;
  if (disk_bytes / 512 < file_bytes) {
    file_bytes = std::max(disk_bytes / 512, kLeastFileBytes);
    options.max_bytes_for_level_base = Level0Policy::kUsualFiles * file_bytes;
    options.max_compaction_bytes = 12 * file_bytes;
  } else {
    // A table's index and filter are built in memory, and the memtable follows the server's memory.
    const uint64_t affordable = std::min<uint64_t>(4 * options.write_buffer_size, kMostFileBytes);
    file_bytes = std::max(file_bytes, std::min(disk_bytes / 8192, affordable));
    options.max_compaction_bytes = kTablesPerCompaction * file_bytes;
  }
  options.blob_file_size = file_bytes;
  return options;
}

}  // namespace kdb::rocks

#include "pkg/rocks/checkpoint_checksums.h"

#include <rocksdb/db.h>

#include <memory>
#include <vector>

#include "pkg/rocks/file_checksum.h"
#include "pkg/rocks/rocks_options.h"

namespace kdb::rocks {

absl::StatusOr<std::map<std::string, uint32_t>> ReadCheckpointChecksums(const std::string& dir) {
  rocksdb::Options options =
      RocksOptions({.block_cache_bytes = 1 << 20, .memtable_bytes = 1 << 20});
  options.max_open_files = 20;
  options.skip_stats_update_on_db_open = true;
  rocksdb::DB* opened = nullptr;
  rocksdb::Status status = rocksdb::DB::OpenForReadOnly(options, dir, &opened);
  const std::unique_ptr<rocksdb::DB> db(opened);
  std::vector<rocksdb::LiveFileStorageInfo> files;
  if (status.ok()) status = db->GetLiveFilesStorageInfo({.include_checksum_info = true}, &files);
  if (!status.ok()) return absl::UnavailableError(dir + ": " + status.ToString());
  std::map<std::string, uint32_t> checksums;
  for (const rocksdb::LiveFileStorageInfo& file : files) {
    if (file.file_checksum_func_name != FileChecksum().Name()) continue;
    uint32_t& crc = checksums[file.relative_filename];
    for (const char byte : file.file_checksum) crc = crc << 8 | static_cast<uint8_t>(byte);
  }
  return checksums;
}

}  // namespace kdb::rocks

// A checkpoint that is open for reading, and can verify its files.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/file_system.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_readers.h"

namespace kdb::rocks {

class RocksCopy final : public storage::Copy {
 public:
  RocksCopy(std::shared_ptr<rocksdb::Env> env, std::unique_ptr<rocksdb::DB> db)
      : env_(std::move(env)), db_(std::move(db)) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return GetFrom(*db_, {}, key, value);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return NewRocksIterator(*db_, rocksdb::ReadOptions(), lower, upper);
  }
  // DB::VerifyFileChecksums reads all files in one call, which may take an hour and cannot be
  // interrupted.
  absl::StatusOr<bool> VerifyNext() override {
    if (unread_.empty()) {
      rocksdb::LiveFilesStorageInfoOptions options;
      options.include_checksum_info = true;
      KDB_RETURN_IF_ERROR(FromRocks(db_->GetLiveFilesStorageInfo(options, &unread_)));
    }
    KDB_RETURN_IF_ERROR(FromRocks(VerifyFile(unread_.back())));
    unread_.pop_back();
    return unread_.empty();
  }
  absl::StatusOr<storage::FileChecksums> Checksums() const override {
    std::vector<rocksdb::LiveFileStorageInfo> files;
    KDB_RETURN_IF_ERROR(
        FromRocks(db_->GetLiveFilesStorageInfo({.include_checksum_info = true}, &files)));
    storage::FileChecksums checksums;
    for (const rocksdb::LiveFileStorageInfo& file : files) {
      if (file.file_checksum_func_name != FileChecksum().Name()) continue;
      uint32_t& crc = checksums[file.relative_filename];
      for (const char byte : file.file_checksum) crc = crc << 8 | static_cast<uint8_t>(byte);
    }
    return checksums;
  }

 private:
  static constexpr size_t kVerifyBytes = 256 << 10;  // read at once

  // A file without a checksum was read when the copy was opened.
  rocksdb::Status VerifyFile(const rocksdb::LiveFileStorageInfo& info) const {
    if (info.file_checksum == rocksdb::kUnknownFileChecksum) return rocksdb::Status::OK();
    const std::string path = info.directory + "/" + info.relative_filename;
    std::unique_ptr<rocksdb::FSSequentialFile> file;
    rocksdb::Status status = env_->GetFileSystem()->NewSequentialFile(path, {}, &file, nullptr);
    if (!status.ok()) return status;
    auto checksum = db_->GetDBOptions().file_checksum_gen_factory->CreateFileChecksumGenerator({});
    std::string buffer(kVerifyBytes, '\0');
    rocksdb::Slice bytes;
    do {
      status = file->Read(buffer.size(), {}, &bytes, buffer.data(), nullptr);
      if (!status.ok()) return status;
      checksum->Update(bytes.data(), bytes.size());
    } while (!bytes.empty());
    checksum->Finalize();
    if (checksum->GetChecksum() == info.file_checksum) return rocksdb::Status::OK();
    return rocksdb::Status::Corruption("checksum mismatch", path);
  }

  const std::shared_ptr<rocksdb::Env> env_;
  const std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::LiveFileStorageInfo> unread_;  // by VerifyNext; empty: it begins
};

}  // namespace kdb::rocks

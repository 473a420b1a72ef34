#include "pkg/rocks/table_read_check.h"

#include <fmt/format.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "pkg/base/coding.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"

namespace kdb::rocks {
namespace {

// A block ends with the type of its compression (1 byte) and a checksum (4).
bool IsWholeBlock(std::string_view block) {
  static_assert(kTableChecksum == rocksdb::kXXH3);
  constexpr size_t kTrailerBytes = 5;
  constexpr uint32_t kFactorOfType = 0x6b9083d9;
  if (block.size() < kTrailerBytes) return false;
  const size_t size = block.size() - kTrailerBytes;
  const auto hash = static_cast<uint32_t>(XXH3_64bits(block.data(), size));
  const uint32_t type = static_cast<uint8_t>(block[size]);
  return LoadLittle<uint32_t>(block.data() + size + 1) == (hash ^ (type * kFactorOfType));
}

}  // namespace

std::unique_ptr<rocksdb::Iterator> TableReadCheck::NewIterator(rocksdb::DB& db,
                                                               rocksdb::ReadOptions options) {
  if (kLosesErrors) {
    // RocksDB asks this as soon as a table is open.
    options.table_filter = [this](const rocksdb::TableProperties&) {
      opening_ = nullptr;
      return true;
    };
  }
  std::unique_ptr<rocksdb::Iterator> it;
  Run([&] { it.reset(db.NewIterator(options)); });
  if (it == nullptr) it.reset(rocksdb::NewEmptyIterator());
  return it;
}

void TableReadCheck::NoteError(const rocksdb::Status& error) { status_.Update(FromRocks(error)); }

void TableReadCheck::NoteClosed(const void* file, std::string_view path) {
  if (file != opening_) return;
  NoteError(rocksdb::Status::Corruption(fmt::format("cannot open the table {}", path)));
}

void TableReadCheck::NoteRead(std::string_view path, uint64_t offset, size_t wanted,
                              std::string_view bytes) {
  if (opening_ != nullptr || (bytes.size() == wanted && IsWholeBlock(bytes))) return;
  NoteError(rocksdb::Status::Corruption(
      fmt::format("block checksum mismatch in {} offset {} size {}", path, offset, wanted)));
}

}  // namespace kdb::rocks

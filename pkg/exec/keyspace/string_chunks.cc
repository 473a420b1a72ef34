#include "pkg/exec/keyspace/string_chunks.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

constexpr size_t kMaxQuickBytes = 32 << 10;

}  // namespace

size_t StringChunks::record_bytes() const {
  const size_t chunks = (length_ + chunk_bytes_ - 1) / chunk_bytes_;
  return length_ + chunks * kChunkKeyBytes;
}

void StringChunks::SetKey(size_t at) {
  ChunkKey(partition_, generation_, static_cast<uint32_t>(at / chunk_bytes_), &key_);
}

absl::Status StringChunks::Load(size_t at) {
  SetKey(at);
  chunk_.clear();
  if (at >= length_) return absl::OkStatus();
  const size_t bytes = std::min(chunk_bytes_, length_ - at);
  KDB_ASSIGN_OR_RETURN(const bool found, env_.reader.Get(key_, &chunk_));
  if (found && chunk_.size() == bytes) return absl::OkStatus();
  return DamageError(fmt::format("the chunk at byte {} of a string of {} is {}", at, length_,
                                 found ? fmt::format("{} bytes long", chunk_.size()) : "missing"));
}

absl::Status StringChunks::Read(size_t begin, size_t end, std::string* out) {
  if (env_.quick && end - begin > kMaxQuickBytes) return absl::OutOfRangeError("a long value");
  out->clear();
  out->reserve(end - begin);
  for (size_t at = begin / chunk_bytes_ * chunk_bytes_; at < end; at += chunk_bytes_) {
    KDB_RETURN_IF_ERROR(Load(at));
    const size_t from = std::max(at, begin);
    const size_t to = std::min(at + chunk_bytes_, end);
    out->append(chunk_, from - at, to - from);
  }
  return absl::OkStatus();
}

absl::Status StringChunks::Patch(size_t offset, std::string_view patch) {
  const size_t end = offset + patch.size();
  const size_t length = std::max(length_, end);
  for (size_t at = std::min(offset, length_) / chunk_bytes_ * chunk_bytes_; at < end;
       at += chunk_bytes_) {
    KDB_RETURN_IF_ERROR(Load(at));
    chunk_.resize(std::min(chunk_bytes_, length - at), '\0');
    const size_t from = std::max(at, offset);
    const size_t to = std::min(at + chunk_bytes_, end);
    if (from < to) chunk_.replace(from - at, to - from, patch.substr(from - offset, to - from));
    env_.writer->Put(key_, chunk_);
  }
  length_ = length;
  return absl::OkStatus();
}

void StringChunks::Replace(std::string_view value) {
  const bool is_new = length_ == 0;
  for (size_t at = 0; at < std::max(length_, value.size()); at += chunk_bytes_) {
    SetKey(at);
    if (at >= value.size()) {
      env_.writer->Delete(key_);
    } else if (is_new) {
      env_.writer->Insert(key_, value.substr(at, chunk_bytes_));
    } else {
      env_.writer->Put(key_, value.substr(at, chunk_bytes_));
    }
  }
  length_ = value.size();
}

absl::StatusOr<std::string_view> ReadString(const Environment& env, Partition partition,
                                            const Head& head, size_t begin, size_t count,
                                            std::string* buffer) {
  const size_t length = head.length();
  begin = std::min(begin, length);
  count = std::min(count, length - begin);
  if (!head.apart()) return head.payload.substr(begin, count);
  KDB_RETURN_IF_ERROR(StringChunks(env, partition, head).Read(begin, begin + count, buffer));
  return std::string_view(*buffer);
}

}  // namespace kdb::exec

// The bytes of large strings. They lie apart from the heads, in chunks: records of one size that
// the head's generation names (FORMAT.md). So a command reads and writes only the part it is about.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/keyspace/encoding.h"

namespace kdb::exec {

// Whether a string of `bytes` that is written now lies apart from its head.
inline bool GoesApart(const Environment& env, size_t bytes) {
  return env.level >= kChunkLevel && bytes > env.limits.max_head_value_bytes;
}

// The chunks of one string. Those of a new generation have a length of 0. Errors are the engine's,
// or damage: a chunk is missing, or has another size.
class StringChunks {
 public:
  // `head` lies apart; `env` outlives this, and has a writer for what writes.
  StringChunks(const Environment& env, Partition partition, const Head& head)
      : env_(env),
        partition_(partition),
        generation_(head.generation),
        chunk_bytes_(env.limits.chunk_bytes),
        length_(head.bytes_apart) {}

  // Of the string, as of the last change.
  size_t length() const { return length_; }
  // What the records take, keys included.
  size_t record_bytes() const;

  // The bytes from `begin` to before `end`, which are not beyond the length. Replaces *out.
  absl::Status Read(size_t begin, size_t end, std::string* out);
  // Writes `patch` over the bytes from `offset` on. The string grows if it has to, with zeros
  // before an offset behind its end.
  absl::Status Patch(size_t offset, std::string_view patch);
  void Replace(std::string_view value);
  void Delete() { Replace({}); }

 private:
  // The chunk that begins at byte `at`, and its key. Behind the string's end it is empty.
  absl::Status Load(size_t at);
  void SetKey(size_t at);

  const Environment& env_;
  const Partition partition_;
  const uint64_t generation_;
  const size_t chunk_bytes_;
  size_t length_;
  std::string key_;
  std::string chunk_;
};

// Up to `count` bytes of a string from `begin` on: those in `head`, or read into *buffer.
absl::StatusOr<std::string_view> ReadString(const Environment& env, Partition partition,
                                            const Head& head, size_t begin, size_t count,
                                            std::string* buffer);

}  // namespace kdb::exec

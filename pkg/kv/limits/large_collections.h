// A sample of a collection can be 20 times too large. So a large estimate counts only after all
// pages have been read.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/limits/key_size.h"
#include "pkg/storage/engine.h"

namespace kdb::kv {

// For one database. Not thread-safe.
class LargeCollections {
 public:
  // A read has changed what a key counts.
  struct Correction {
    std::string key;
    uint64_t old_bytes = 0;
    uint64_t bytes = 0;
    bool is_first = false;  // the key had not been read before
  };

  // An estimate above `threshold` counts as the threshold until the collection has been read.
  LargeCollections(uint8_t database, uint64_t threshold)
      : database_(database), threshold_(threshold) {}

  // Returns what a key counts that Note has not seen.
  uint64_t Believe(const exec::KeySize& size) const;
  // Takes the key's newest size, and returns what the key counts from now on.
  uint64_t Note(std::string_view key, const exec::KeySize& size);
  // Returns what the key counts, if it is one of these collections.
  std::optional<uint64_t> Find(std::string_view key) const;

  bool has_unread() const;
  // Whether a collection is unread, or has changed since its last read.
  bool has_work() const;
  // Reads about `budget_bytes` of one collection. Unread ones go first, and the others take turns.
  // A read that begins keeps `newest`, the snapshot of the last Note.
  absl::StatusOr<std::optional<Correction>> Read(
      const std::shared_ptr<const storage::Snapshot>& newest, uint64_t budget_bytes);

 private:
  struct Collection {
    exec::KeySize newest;
    std::optional<exec::KeySize> read = {};
    bool changed = true;  // since its last read began
    uint64_t turn = 0;    // of its last read
  };
  struct Reading {
    std::string key;
    std::shared_ptr<const storage::Snapshot> snapshot;
    exec::ExactSizer sizer;
  };

  uint64_t BytesOf(const Collection& collection) const;

  uint8_t database_;
  uint64_t threshold_;
  std::map<std::string, Collection, std::less<>> collections_;
  std::optional<Reading> reading_;
  uint64_t turns_ = 0;
};

}  // namespace kdb::kv

// Read-your-writes over changes that are not yet written: RocksDB's WriteBatchWithIndex cannot
// DeleteRange.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/storage/engine.h"

namespace kdb::storage {

// Holds changes and shows them, on top of `base`, to readers. Not thread-safe; `base` outlives it.
// Iterators see the overlay as of their creation and are invalid after the next change.
class Overlay final : public Reader {
 public:
  explicit Overlay(const Reader& base);
  ~Overlay() override;

  void Put(std::string_view key, std::string_view value);
  // The same of a key that `base` does not have: deleted before it is written, it never is.
  void Insert(std::string_view key, std::string_view value);
  void Delete(std::string_view key);
  void DeleteRange(std::string_view begin, std::string_view end);
  // Adds all changes to `batch`, each key once.
  void AddTo(WriteBatch& batch) const;
  // Of the values held.
  size_t bytes() const;
  // Of those put since the last Mark, however many changes came before it, written or not.
  size_t bytes_since_mark() const;
  // As bytes_since_mark, with the key and the bookkeeping of each record that was put or deleted.
  size_t memory_since_mark() const;
  static constexpr size_t kRecordBytes = 192;  // of bookkeeping, here and in the engine
  void Mark();
  // Remembers this moment, instead of an earlier one; changes cost a little more until Release.
  void SetSavepoint();
  // Back to that moment: nothing was changed since. Neither Mark nor Clear came in between.
  void RollBack();
  void ReleaseSavepoint();
  // Of all values that Get has returned: what reading costs, the same wherever they came from.
  uint64_t bytes_read() const;
  // Forgets all changes: they were written, or are not to be.
  void Clear();

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override;
  // Costs nothing that bytes_read() counts.
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override;
  void Prefetch(std::span<const std::string_view> keys) const override;
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kdb::storage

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
  static constexpr size_t kRecordBytes = 192;  // of bookkeeping, here and in the engine

  // Counts what is read and changed, until it ends or a newer one begins. The counts do not depend
  // on the changes before it, or on whether those are written yet. The overlay outlives it.
  class Meter {
   public:
    explicit Meter(Overlay& overlay);
    ~Meter();
    Meter(const Meter&) = delete;
    Meter& operator=(const Meter&) = delete;

    // The bytes of the values that were put.
    size_t value_bytes() const { return value_bytes_; }
    // The same, plus the key and the bookkeeping of each record that was put or deleted.
    size_t memory() const { return value_bytes_ + record_bytes_; }
    // The records that were put or deleted.
    size_t records() const { return records_; }
    // The bytes of the values that Get has returned, wherever they came from.
    uint64_t bytes_read() const { return bytes_read_; }

   private:
    friend class Overlay;
    Overlay& overlay_;
    size_t value_bytes_ = 0;
    size_t record_bytes_ = 0;
    size_t records_ = 0;
    uint64_t bytes_read_ = 0;
  };

  explicit Overlay(const Reader& base);
  ~Overlay() override;

  void Put(std::string_view key, std::string_view value);
  // The same of a key that `base` does not have: deleted before it is written, it never is.
  void Insert(std::string_view key, std::string_view value);
  void Delete(std::string_view key);
  void DeleteRange(std::string_view begin, std::string_view end);
  // Adds all changes to `batch`, each key once.
  void AddTo(WriteBatch& batch) const;
  // The same without a copy. The overlay must not change until the batch is written.
  void LendTo(WriteBatch& batch) const;
  // The memory of the changes: their keys, their values and their bookkeeping.
  size_t bytes() const;
  // The meter that counts now. There must be one.
  const Meter& meter() const;
  // Remembers this moment, instead of an earlier one; changes cost a little more until Release.
  void SetSavepoint();
  // Goes back to that moment, in the meter too. No new meter and no Clear came in between.
  void RollBack();
  void ReleaseSavepoint();
  // Forgets all changes: they were written, or are not to be.
  void Clear();

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override;
  // The meter does not count it.
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override;
  void Prefetch(std::span<const std::string_view> keys) const override;
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kdb::storage

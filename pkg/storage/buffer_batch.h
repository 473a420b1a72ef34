// The batch of the write buffer (write_buffer.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/executor.h"
#include "pkg/base/free_memory.h"
#include "pkg/storage/engine.h"

namespace kdb::storage {

// The bytes that it does not borrow lie in one string, which is used again.
class BufferBatch final : public WriteBatch {
 public:
  enum class Kind : uint8_t { kPut, kInsert, kDelete, kDeleteRange };
  struct Change {
    Kind kind;
    std::string_view key;
    std::string_view value;  // kDeleteRange: the end
  };

  BufferBatch() = default;
  BufferBatch(const BufferBatch&) = delete;
  BufferBatch& operator=(const BufferBatch&) = delete;
  ~BufferBatch() override { BufferBatch::Clear(); }

  void Put(std::string_view key, std::string_view value) override { Add(Kind::kPut, key, value); }
  void Insert(std::string_view key, std::string_view value) override {
    Add(Kind::kInsert, key, value);
  }
  void Delete(std::string_view key) override { Add(Kind::kDelete, key, {}); }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    Add(Kind::kDeleteRange, begin, end);
    has_ranges_ = true;
  }
  void SetBorrowing(bool borrowing) override { borrowing_ = borrowing; }
  void Clear() override {
    changes_.clear();
    copies_.clear();
    if (copies_.capacity() + changes_.capacity() * sizeof(Stored) > kKeptBytes) {
      FreeCapacity(copies_);
      FreeCapacity(changes_);
    }
    bytes_ = 0;
    has_ranges_ = false;
    if (const std::shared_ptr<Task> task = std::exchange(when_cleared_, {}).lock()) {
      std::exchange(*task, [] {})();
    }
  }
  // Runs `task` when the batch has freed its bytes, unless the task's owner is gone by then.
  void WhenCleared(std::weak_ptr<Task> task) { when_cleared_ = std::move(task); }
  size_t bytes() const override { return bytes_; }
  size_t count() const override { return changes_.size(); }

  bool has_ranges() const { return has_ranges_; }
  void ForEach(absl::FunctionRef<void(const Change&)> visit) const {
    const char* next_copy = copies_.data();
    const auto view = [&next_copy](const char* borrowed, size_t size) {
      return std::string_view(
          borrowed != nullptr ? borrowed : std::exchange(next_copy, next_copy + size), size);
    };
    for (const Stored& change : changes_) {
      const std::string_view key = view(change.key, change.key_size);
      visit({change.kind, key, view(change.value, change.value_size)});
    }
  }

 private:
  static constexpr size_t kKeptBytes = 4 << 20;  // the pages of a thousand ZADDs

  // A null pointer stands for the next bytes of `copies_`.
  struct Stored {
    const char* key;
    const char* value;
    size_t value_size;
    uint32_t key_size;
    Kind kind;
  };

  void Add(Kind kind, std::string_view key, std::string_view value) {
    changes_.push_back({.key = Keep(key),
                        .value = Keep(value),
                        .value_size = value.size(),
                        .key_size = static_cast<uint32_t>(key.size()),
                        .kind = kind});
    bytes_ += key.size() + value.size();
  }
  const char* Keep(std::string_view bytes) {
    if (borrowing_) return bytes.data();
    copies_ += bytes;
    return nullptr;
  }

  std::vector<Stored> changes_;
  std::string copies_;
  size_t bytes_ = 0;
  bool borrowing_ = false;
  bool has_ranges_ = false;
  std::weak_ptr<Task> when_cleared_;
};

}  // namespace kdb::storage

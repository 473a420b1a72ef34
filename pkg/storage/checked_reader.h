// A reader that asks a function before each look-up, and fails with that function's error.
#pragma once

#include <functional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/storage/engine.h"

namespace kdb::storage {

// Iterators are not checked.
class CheckedReader final : public Reader {
 public:
  using Check = std::function<absl::Status()>;

  // `base` outlives the reader.
  CheckedReader(const Reader& base, Check check) : base_(base), check_(std::move(check)) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    KDB_RETURN_IF_ERROR(check_());
    return base_.Get(key, value);
  }
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override {
    KDB_RETURN_IF_ERROR(check_());
    return base_.FirstByte(key);
  }
  void Prefetch(std::span<const std::string_view> keys) const override { base_.Prefetch(keys); }
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override {
    return base_.NewIterator(lower, upper);
  }
  std::unique_ptr<Iterator> NewScan(std::string_view lower, std::string_view upper) const override {
    return base_.NewScan(lower, upper);
  }

 private:
  const Reader& base_;
  const Check check_;
};

}  // namespace kdb::storage

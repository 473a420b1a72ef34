// A damaged block, for tests of those who scan.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/storage/engine.h"

namespace kdb::storage {

// Another reader, of which one key cannot be read: its iterators fail there.
class DamagedReader final : public Reader {
 public:
  DamagedReader(const Reader& reader, std::string_view damaged)
      : reader_(reader), damaged_(damaged) {}
  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return key == damaged_ ? Damage() : reader_.Get(key, value);
  }
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override {
    return std::make_unique<FailingIterator>(reader_.NewIterator(lower, upper), damaged_);
  }

 private:
  static absl::Status Damage() { return absl::DataLossError("a damaged block"); }

  class FailingIterator final : public Iterator {
   public:
    FailingIterator(std::unique_ptr<Iterator> it, std::string_view damaged)
        : it_(std::move(it)), damaged_(damaged) {}
    bool Valid() const override { return it_->Valid() && !failed(); }
    void SeekToFirst() override { it_->SeekToFirst(); }
    void SeekToLast() override { it_->SeekToLast(); }
    void Seek(std::string_view key) override { it_->Seek(key); }
    void SeekForPrev(std::string_view key) override { it_->SeekForPrev(key); }
    void Next() override { it_->Next(); }
    void Prev() override { it_->Prev(); }
    std::string_view key() const override { return it_->key(); }
    std::string_view value() const override { return it_->value(); }
    absl::Status status() const override { return failed() ? Damage() : it_->status(); }

   private:
    bool failed() const { return it_->Valid() && it_->key() == damaged_; }

    const std::unique_ptr<Iterator> it_;
    const std::string_view damaged_;
  };

  const Reader& reader_;
  const std::string_view damaged_;
};

}  // namespace kdb::storage

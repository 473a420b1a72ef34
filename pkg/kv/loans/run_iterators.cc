#include "pkg/kv/loans/run_iterators.h"

#include <algorithm>

#include "pkg/base/check.h"
#include "pkg/exec/keyspace/encoding.h"

namespace kdb::kv {
namespace {

class ForwardIterator : public storage::Iterator {
 public:
  void SeekToLast() final { Prev(); }
  void SeekForPrev(std::string_view /*key*/) final { Prev(); }
  void Prev() final { KDB_CHECK(false, "no command of a run iterates backwards"); }
};

size_t RecordsBelow(std::span<const RecordView> records, std::string_view key) {
  return static_cast<size_t>(std::ranges::lower_bound(records, key, {}, &RecordView::first) -
                             records.begin());
}

class BorrowedIterator final : public ForwardIterator {
 public:
  BorrowedIterator(std::span<const RecordView> records, absl::Status status)
      : records_(records), status_(std::move(status)) {}

  bool Valid() const override { return at_ < records_.size(); }
  void SeekToFirst() override { at_ = 0; }
  void Seek(std::string_view key) override { at_ = RecordsBelow(records_, key); }
  void Next() override { ++at_; }
  std::string_view key() const override { return records_[at_].first; }
  std::string_view value() const override { return records_[at_].second; }
  absl::Status status() const override { return status_; }

 private:
  const std::span<const RecordView> records_;
  const absl::Status status_;
  size_t at_ = records_.size();
};

class HomeIterator final : public ForwardIterator {
 public:
  HomeIterator(std::unique_ptr<storage::Iterator> home, absl::Status& status)
      : home_(std::move(home)), status_(status) {}

  bool Valid() const override {
    if (home_->Valid()) return true;
    status_.Update(home_->status());
    return false;
  }
  void SeekToFirst() override { home_->SeekToFirst(); }
  void Seek(std::string_view key) override { home_->Seek(key); }
  void Next() override { home_->Next(); }
  std::string_view key() const override { return home_->key(); }
  std::string_view value() const override {
    const std::string_view bytes = home_->value();
    exec::Head head;
    if (exec::KindOfRecord(key()) == exec::RecordKind::kHead && !exec::DecodeHead(bytes, &head)) {
      status_.Update(exec::BadHead(bytes));
    }
    return bytes;
  }
  absl::Status status() const override {
    status_.Update(home_->status());
    return status_;
  }

 private:
  const std::unique_ptr<storage::Iterator> home_;
  absl::Status& status_;
};

}  // namespace

std::unique_ptr<storage::Iterator> IterateBorrowed(std::span<const RecordView> records,
                                                   std::string_view lower, std::string_view upper) {
  records = records.first(RecordsBelow(records, upper));
  return std::make_unique<BorrowedIterator>(records.subspan(RecordsBelow(records, lower)),
                                            absl::OkStatus());
}

std::unique_ptr<storage::Iterator> IterateHome(std::unique_ptr<storage::Iterator> home,
                                               absl::Status& status) {
  return std::make_unique<HomeIterator>(std::move(home), status);
}

std::unique_ptr<storage::Iterator> RefuseIteration() {
  return std::make_unique<BorrowedIterator>(std::span<const RecordView>(),
                                            absl::InternalError("a run cannot iterate there"));
}

}  // namespace kdb::kv

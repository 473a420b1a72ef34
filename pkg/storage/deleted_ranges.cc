#include "pkg/storage/deleted_ranges.h"

#include <iterator>

namespace kdb::storage {

class DeletedRanges::ShownKeys final : public Iterator {
 public:
  ShownKeys(std::unique_ptr<Iterator> base, const DeletedRanges& hidden)
      : base_(std::move(base)), hidden_(hidden) {}

  bool Valid() const override { return base_->Valid(); }
  void SeekToFirst() override {
    base_->SeekToFirst();
    SkipForward();
  }
  void SeekToLast() override {
    base_->SeekToLast();
    SkipBackward();
  }
  void Seek(std::string_view key) override {
    base_->Seek(key);
    SkipForward();
  }
  void SeekForPrev(std::string_view key) override {
    base_->SeekForPrev(key);
    SkipBackward();
  }
  void Next() override {
    base_->Next();
    SkipForward();
  }
  void Prev() override {
    base_->Prev();
    SkipBackward();
  }
  std::string_view key() const override { return base_->key(); }
  std::string_view value() const override { return base_->value(); }
  absl::Status status() const override { return base_->status(); }
  void LimitSkips(size_t most) override { base_->LimitSkips(most); }
  std::optional<std::string_view> gave_up_at() const override { return base_->gave_up_at(); }

 private:
  const Intervals::value_type* Hiding() const {
    if (!base_->Valid()) return nullptr;
    const auto it = hidden_.Find(base_->key());
    return it == hidden_.intervals_.end() ? nullptr : &*it;
  }
  void SkipForward() {
    while (const auto* range = Hiding()) base_->Seek(range->second.end);
  }
  void SkipBackward() {
    while (const auto* range = Hiding()) {
      base_->SeekForPrev(range->first);
      if (base_->Valid() && base_->key() == range->first) base_->Prev();
    }
  }

  const std::unique_ptr<Iterator> base_;
  const DeletedRanges& hidden_;
};

DeletedRanges::Intervals::const_iterator DeletedRanges::Find(std::string_view key) const {
  auto it = intervals_.upper_bound(key);
  if (it == intervals_.begin()) return intervals_.end();
  --it;
  return key < it->second.end ? it : intervals_.end();
}

void DeletedRanges::SplitAt(std::string_view key) {
  const auto after = intervals_.lower_bound(key);
  if (after == intervals_.begin()) return;
  Interval& before = std::prev(after)->second;
  if (before.end <= key) return;
  intervals_.emplace_hint(after, key, before);
  before.end = key;
}

void DeletedRanges::Add(std::string_view begin, std::string_view end, uint64_t moment) {
  if (begin >= end) return;
  SplitAt(begin);
  SplitAt(end);
  const auto after = intervals_.erase(intervals_.lower_bound(begin), intervals_.lower_bound(end));
  intervals_.emplace_hint(after, begin, Interval{std::string(end), moment});
}

bool DeletedRanges::DeletedAfter(std::string_view key, uint64_t moment) const {
  const auto it = Find(key);
  return it != intervals_.end() && it->second.moment > moment;
}

std::vector<KeyRange> DeletedRanges::Joined() const {
  std::vector<KeyRange> joined;
  for (const auto& [begin, interval] : intervals_) {
    if (!joined.empty() && joined.back().second == begin) {
      joined.back().second = interval.end;
    } else {
      joined.emplace_back(begin, interval.end);
    }
  }
  return joined;
}

void DeletedRanges::AddTo(WriteBatch& batch) const {
  for (const auto& [begin, end] : Joined()) batch.DeleteRange(begin, end);
}

std::unique_ptr<Iterator> DeletedRanges::Hide(std::unique_ptr<Iterator> base) const {
  if (empty()) return base;
  return std::make_unique<ShownKeys>(std::move(base), *this);
}

}  // namespace kdb::storage

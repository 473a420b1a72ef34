#include "pkg/storage/merged_iterator.h"

#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::storage {
namespace {

// Both iterators stand on their next key in the direction of travel, never on the same one; the
// nearer is the current key.
class MergedIterator final : public Iterator {
 public:
  MergedIterator(std::unique_ptr<Iterator> base, std::unique_ptr<ChangeIterator> over,
                 std::shared_ptr<const void> pinned)
      : pinned_(std::move(pinned)), base_(std::move(base)), over_(std::move(over)) {}

  // Where the base failed there may have been a key before the next change.
  bool Valid() const override {
    if (gave_up_) return false;
    return on_over_ ? over_->Valid() && base_->status().ok() : base_->Valid();
  }
  void SeekToFirst() override {
    base_->SeekToFirst();
    over_->SeekToFirst();
    Settle(/*forward=*/true);
  }
  void SeekToLast() override {
    base_->SeekToLast();
    over_->SeekToLast();
    Settle(/*forward=*/false);
  }
  void Seek(std::string_view key) override {
    base_->Seek(key);
    over_->Seek(key);
    Settle(/*forward=*/true);
  }
  void SeekForPrev(std::string_view key) override {
    base_->SeekForPrev(key);
    over_->SeekForPrev(key);
    Settle(/*forward=*/false);
  }
  void Next() override { Move(/*forward=*/true); }
  void Prev() override { Move(/*forward=*/false); }
  std::string_view key() const override { return current().key(); }
  std::string_view value() const override { return current().value(); }
  absl::Status status() const override { return base_->status(); }
  void LimitSkips(size_t most) override {
    most_skips_ = most;
    base_->LimitSkips(most);
  }
  std::optional<std::string_view> gave_up_at() const override {
    return gave_up_ ? over_->key() : base_->gave_up_at();
  }

 private:
  const Iterator& current() const { return on_over_ ? *over_ : *base_; }

  void Step(Iterator& it) const { forward_ ? it.Next() : it.Prev(); }
  void Move(bool forward) {
    if (forward == forward_) {
      on_over_ ? Step(*over_) : Step(*base_);
      return Settle(forward);
    }
    forward_ = forward;
    const std::string left(key());
    for (Iterator* it : {base_.get(), static_cast<Iterator*>(over_.get())}) {
      forward ? it->Seek(left) : it->SeekForPrev(left);
      if (it->Valid() && it->key() == left) Step(*it);
    }
    Settle(forward);
  }

  // Passes over deletions and what they and other changes hide.
  void Settle(bool forward) {
    forward_ = forward;
    gave_up_ = false;
    for (size_t skips = 0; over_->Valid(); Step(*over_)) {
      const bool hides = !over_->deleted() || !KDB_MUTANT(merge_drops_deletions);
      if (base_->Valid()) {
        const int order = over_->key().compare(base_->key());
        if (order == 0 && hides) Step(*base_);
        if (order != 0 && (order > 0) == forward) break;
      } else if (const auto end = base_->gave_up_at(); end && over_->key() >= *end) {
        break;
      }
      if (over_->deleted() && ++skips <= most_skips_) continue;
      gave_up_ = over_->deleted();
      on_over_ = true;
      return;
    }
    on_over_ = false;
  }

  const std::shared_ptr<const void> pinned_;
  const std::unique_ptr<Iterator> base_;
  const std::unique_ptr<ChangeIterator> over_;
  bool forward_ = true;
  bool on_over_ = false;
  size_t most_skips_ = SIZE_MAX;
  bool gave_up_ = false;  // at a deletion of over_
};

}  // namespace

std::unique_ptr<Iterator> MergeIterators(std::unique_ptr<Iterator> base,
                                         std::unique_ptr<ChangeIterator> over,
                                         std::shared_ptr<const void> pinned) {
  return std::make_unique<MergedIterator>(std::move(base), std::move(over), std::move(pinned));
}

}  // namespace kdb::storage

// The records that a run sees: the home's own, and those that lenders have sent.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/lenders.h"
#include "pkg/kv/loans/run_iterators.h"
#include "pkg/storage/engine.h"
#include "pkg/wire/import.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// It never reads another group's slot from the engine, where a move may have left records. A record
// that it lacks is a miss: a head then counts as absent, and any other gives exec::MissedRecord.
// Prefixes and iterators are in borrowed_names.cc. Not thread-safe.
class BorrowedReader final : public storage::Reader, public exec::Lenders {
 public:
  // After this much it fails every miss, which ends the run.
  static constexpr size_t kMaxMissedBytes = 1 << 20;
  static constexpr size_t kMaxRepeatedMisses = 20'000;

  // `home` has the slots in `held`, and the system records. It outlives the reader.
  BorrowedReader(const storage::Reader& home, const exec::SlotSet& held)
      : home_(home), held_(held) {}

  // The record is sound, and its bytes outlive the reader. A deletion means "absent".
  void Add(const wire::Change& record);
  // The same for a head without its value. A whole head takes precedence.
  void AddStub(const wire::Change& stub) { stubs_[stub.key] = stub.value; }
  // All keys with the want's prefix are added before the first read, so others are absent. A
  // pattern only tells that all of its matches are added.
  void AddPrefix(const wire::Want& want);
  // Makes room for this many more records.
  void Reserve(size_t records) { borrowed_.reserve(borrowed_.size() + records); }
  // For a run at kOrderLevel. Other rounds have locks in the home's slots in `lent`.
  void AllowWalks(const SipKey& hash_seed, const exec::SlotSet& lent) {
    hash_seed_ = hash_seed;
    lent_ = lent;
  }
  // For a run at kPatternLevel.
  void AllowPatterns() { allows_patterns_ = true; }
  // For a run with loans of keys. Borrowed slots then seem to have no garbage.
  void BorrowOnlyKeys() { only_keys_ = true; }
  // Notes a miss that only a loan of the slot can serve.
  void MissSlot(shard::Slot slot);
  // Later misses belong to the op at this place.
  void BeginOp(size_t place) { op_ = place; }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override;
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override;
  // It has an error unless walks are allowed, and it keeps the rule of NeedNames.
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override;

  bool IsBorrowed(shard::Slot slot) const override { return !held_[slot]; }
  absl::StatusOr<bool> NeedCounts(shard::SlotSpan slots) override;
  absl::StatusOr<bool> NeedNames(shard::SlotSpan slots, uint8_t database,
                                 const exec::NameFilter& names) override;
  void ScanAhead(exec::Partition partition, const exec::NameFilter& names) override;
  void AllowStubs(bool allowed) override { allows_stubs_ = allowed; }

  bool missed() const { return !misses_.empty(); }
  // Returns the misses, and guesses of what the next run would miss. They point into the reader.
  std::vector<wire::Miss> TakeMisses();
  // Returns the places of the ops with a miss that no loan of keys can serve, ascending.
  std::vector<uint64_t> OpsThatNeedSlots() const;
  // The home's slots that were read.
  const exec::SlotSet& touched() const { return touched_; }
  // The first error of the home's engine, or damage in one of its records.
  const absl::Status& home_status() const { return home_status_; }

 private:
  // A prefix or a pattern takes the place of the user's key in a head's key.
  enum class Scope : uint8_t { kRecord, kPrefix, kPattern };
  struct Missed {
    size_t op;
    std::string key;
    Scope scope = Scope::kRecord;
  };

  bool IsHomes(std::string_view key) const;
  absl::StatusOr<bool> GetHomes(std::string_view key, std::string* value) const;
  // nullopt: the record is absent.
  absl::StatusOr<std::optional<std::string_view>> GetBorrowed(std::string_view key) const;
  // An error: the run has missed enough.
  absl::Status Miss(std::string_view key, Scope scope = Scope::kRecord) const;
  bool NoteMiss(size_t op, std::string_view key, Scope scope = Scope::kRecord) const;
  void ReadAhead();
  void AddNeighbors(const Missed& missed, size_t count);

  bool walks() const { return hash_seed_.has_value(); }
  // Whether the record's key begins with a prefix that was added.
  bool IsListed(std::string_view key) const;
  // Returns what the run would have to miss for these names, or nullopt if it has them.
  std::optional<Missed> LackOf(exec::Partition partition, const exec::NameFilter& names) const;
  // Ends NeedCounts and NeedNames. `known`: the lenders' part is there.
  absl::StatusOr<bool> NeedHomes(shard::SlotSpan slots, bool known);
  const std::vector<RecordView>& SortedHeads() const;
  const std::vector<RecordView>& ScanIndex() const;

  const storage::Reader& home_;
  const exec::SlotSet held_;
  absl::flat_hash_map<std::string_view, std::optional<std::string_view>> borrowed_;
  absl::flat_hash_map<std::string_view, std::string_view> stubs_;
  std::set<std::string, std::less<>> prefixes_;  // of heads; none begins with another
  absl::flat_hash_set<std::string> patterns_;
  std::optional<SipKey> hash_seed_;
  exec::SlotSet lent_;
  bool allows_stubs_ = false;
  bool allows_patterns_ = false;
  bool only_keys_ = false;
  size_t op_ = 0;

  // The first iterator that needs them builds these.
  mutable std::optional<std::vector<RecordView>> sorted_heads_;
  mutable std::optional<std::vector<RecordView>> scan_index_;
  mutable std::string scan_keys_;  // the index points into it

  mutable std::deque<Missed> misses_;  // a deque does not move them: the sets point into it
  mutable std::array<absl::flat_hash_set<std::string_view>, 3> missed_keys_;  // by Scope
  mutable size_t missed_bytes_ = 0;
  mutable size_t repeated_misses_ = 0;
  mutable exec::SlotSet touched_;
  mutable absl::Status home_status_;
};

}  // namespace kdb::kv

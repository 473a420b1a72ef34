// The invariants of moves (design 5), judged by what the shard groups write to their engines:
//   1. At most one group has a slot owned or frozen, and it has all that the last one had.
//   2. A slot's (epoch, move, attempt) only grows, and its record is never deleted.
//   3. A frozen slot, a lent slot and a locked key change only at the end of a loan. A slot with a
//      lock is not handed over.
//   4. A source deletes a slot only after the target owns it.
//   5. In an owned or frozen slot, the counts match the records, no rev exceeds the group's, and
//      no two values share pages or chunks.
//   6. A handover stops no more slots than one portion has.
// keyspace_checks.h has the seventh: a command for all groups covers each slot once.
// An abandoned group does not count as an owner.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pkg/exec/executor.h"
#include "pkg/kv/loans/ledger.h"
#include "pkg/kv/system_records.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/sim/slot_history.h"
#include "proto/catalog.pb.h"

namespace kdb::sim {

// It follows the newest state of each group, whichever replica writes it first. A violation ends
// the process (KDB_CHECK). Not thread-safe.
class SlotWatch {
 public:
  // Gets a slot that the group which holds it has written, locked or unlocked.
  using OnHeld = std::function<void(shard::Slot, const SlotDigest&, const SlotLocks&)>;

  // `catalog`, always the newest one, outlives it.
  explicit SlotWatch(const catalog::Catalog& catalog, OnHeld on_held = {})
      : catalog_(catalog), on_held_(std::move(on_held)) {}

  // It covers every byte of the slot's records.
  static absl::StatusOr<SlotDigest> DigestOf(const storage::Reader& state, shard::Slot slot);

  // A replica of the group has written these slots. Errors are those of reading its state.
  absl::Status Written(uint64_t gid, const storage::Reader& state, const exec::SlotSet& slots);

  // As the group has written them last.
  const kv::SlotRecord& RecordOf(uint64_t gid, shard::Slot slot) {
    return groups_[gid].slots[slot].record;
  }
  const kv::LoanBook& BookOf(uint64_t gid) { return groups_[gid].book; }
  // Gets each newer state of a group, and the slots that have changed.
  std::function<absl::Status(uint64_t gid, const storage::Reader&, const exec::SlotSet&)> on_newer;
  size_t portion_slots = shard::kSlots;

  // The rev at which the slot has last lost a key of database 0, in any group. 0: it never has.
  uint64_t NewestDeletion(shard::Slot slot) const { return deletions_[slot]; }
  // Newer states of any group.
  uint64_t writes() const { return writes_; }
  // Changes of a slot's owner.
  uint64_t moved() const { return moved_; }
  uint64_t MovesOf(shard::Slot slot) const { return holders_[slot].moves; }
  // Committed runs, and runs that lacked records. A write of the engine can hide a short one.
  uint64_t decisions() const { return decisions_; }
  uint64_t holds() const { return holds_; }
  // Loans of each kind at lenders.
  uint64_t key_loans() const { return key_loans_; }
  uint64_t slot_loans() const { return slot_loans_; }
  // True if each group of the catalog owns exactly its slots, and has no records of others.
  bool MatchesCatalog() const;

 private:
  struct Seen {
    bool has_record = false;
    kv::SlotRecord record;
    SlotLocks locks;
    uint64_t held_epoch = 0;  // when the group last had the slot owned or frozen
    uint64_t records = 0;
    uint64_t heads = 0;
    uint64_t expiries = 0;
    uint64_t newest_rev = 0;   // of a write or a deletion
    uint64_t newest_copy = 0;  // the highest id of a mark, or generation of an open copy
    uint64_t flushed = 0;      // the rev before the last flush of the slot's second database
    SlotDigest digest;
    bool shares_generation = false;
    uint64_t lasting_digest = 0;  // of the heads in which nothing expires, apart from their marks
  };
  struct Group {
    uint64_t applied = 0;
    kv::LoanBook book;
    std::vector<Seen> slots = std::vector<Seen>(shard::kSlots);
  };
  // The group that got the slot last.
  struct Holder {
    uint64_t gid = 0;
    uint64_t epoch = 0;
    uint64_t moves = 0;  // of the slot so far
  };

  static absl::StatusOr<Seen> Read(const storage::Reader& state, shard::Slot slot);
  void CheckChange(uint64_t gid, shard::Slot slot, const Seen& before, const Seen& now) const;
  // Counts what is new in the book. Returns the keys and slots whose loan goes on.
  kv::Locks FollowLoans(uint64_t gid, const kv::LoanBook& before, const kv::LoanBook& now);
  static void CheckLocks(uint64_t gid, shard::Slot slot, const kv::Locks& staying,
                         const Seen& before, const Seen& now);
  void CheckHeld(uint64_t gid, shard::Slot slot, const Seen& now, uint64_t rev);
  void CheckHandovers(uint64_t gid) const;
  uint64_t EpochInCatalog(shard::Slot slot) const;

  const catalog::Catalog& catalog_;
  const OnHeld on_held_;
  std::map<uint64_t, Group> groups_;
  std::array<Holder, shard::kSlots> holders_{};
  std::array<uint64_t, shard::kSlots> deletions_{};
  uint64_t writes_ = 0;
  uint64_t moved_ = 0;
  uint64_t decisions_ = 0;
  uint64_t holds_ = 0;
  uint64_t key_loans_ = 0;
  uint64_t slot_loans_ = 0;
};

// Tells the watch which slots each write touches.
class SlotWatchedEngine final : public storage::ForwardingEngine {
 public:
  // `watch` outlives it.
  SlotWatchedEngine(SlotWatch& watch, uint64_t gid, std::unique_ptr<storage::Engine> engine)
      : ForwardingEngine(*engine), watch_(watch), gid_(gid), engine_(std::move(engine)) {}

  std::unique_ptr<storage::WriteBatch> NewBatch() override;
  absl::Status Write(storage::WriteBatch& batch) override;

 private:
  SlotWatch& watch_;
  const uint64_t gid_;
  const std::unique_ptr<storage::Engine> engine_;
};

}  // namespace kdb::sim

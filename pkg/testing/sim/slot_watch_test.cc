// Each invariant fails on states that are made up.
#include "pkg/testing/sim/slot_watch.h"

#include <gtest/gtest.h>

#include "pkg/base/coding.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/storage/system_record.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::sim {
namespace {

class SlotWatchDeathTest : public ::testing::Test {
 protected:
  using State = kv::SlotState;
  static constexpr shard::Slot kSlot = 7;

  // Group 1 owns the slot, which has one key, and has frozen it for move 9.
  SlotWatchDeathTest() { Write(source_, {State::kFrozen, 1, 9, 5, 2, 1}, "v"); }

  // An empty value deletes the key.
  void Write(storage::Engine& engine, const kv::SlotRecord& record, std::string_view value,
             uint64_t group_rev = 3) {
    const std::unique_ptr<storage::WriteBatch> batch = engine.NewBatch();
    std::string key, head;
    exec::HeadKey(kSlot, "k", &key);
    exec::EncodeHead({.type = exec::Type::kList,
                      .rev = 3,
                      .expire_ms = std::nullopt,
                      .payload = value,
                      .mark = mark_},
                     &head);
    value.empty() ? batch->Delete(key) : batch->Put(key, head);
    batch->Put(kv::SlotKey(kSlot), kv::EncodeSlotRecord(record));
    for (const auto& [more_key, bytes] : more_) batch->Put(more_key, bytes);
    storage::SystemRecord system;
    system.applied_index = ++index_;
    system.rev = group_rev;
    batch->Put(storage::SystemRecordKey(), storage::EncodeSystemRecord(system));
    ASSERT_TRUE(engine.Write(*batch).ok());
  }
  // Locks a key of the slot, whose state stays as it is.
  void Lock(std::string_view key) {
    kv::Ledger ledger = kv::Ledger::Load(source_).value();
    storage::Overlay overlay(source_);
    ledger.LendKeys({.home = 2, .low = index_}, shard::KeySet({shard::KeyIdOf(key, kSlot)}), 0,
                    overlay);
    const std::unique_ptr<storage::WriteBatch> batch = source_.NewBatch();
    overlay.AddTo(*batch);
    ledger.WriteChanged(*batch);
    ASSERT_TRUE(source_.Write(*batch).ok());
    Write(source_, watch_.RecordOf(1, kSlot), "v");
  }
  void HandOver() { Write(source_, {State::kMoved, 9, 9, 5, 2, 1}, "v"); }
  void Purge() { Write(source_, {State::kAbsent, 9, 9, 5, 2, 0}, ""); }

  const kv::SlotRecord owned_{State::kOwned, 9, 9, 5, 0, 1};
  const catalog::Catalog catalog_;
  SlotWatch watch_{catalog_};
  SlotWatchedEngine source_{watch_, 1, storage::NewMemoryEngine()};
  SlotWatchedEngine target_{watch_, 2, storage::NewMemoryEngine()};
  uint64_t index_ = 0;
  exec::CopyMark mark_;
  std::map<std::string, std::string> more_;  // records that each write has, too
};

TEST_F(SlotWatchDeathTest, AcceptsAMoveInTheRightOrder) {
  HandOver();
  Write(target_, owned_, "v");
  Purge();
  EXPECT_EQ(watch_.moved(), 1u);
}

TEST_F(SlotWatchDeathTest, AHandoverStopsOnlyOnePortion) {
  watch_.portion_slots = 1;
  HandOver();
  more_[kv::SlotKey(kSlot + 1)] = kv::EncodeSlotRecord({State::kFrozen, 1, 9, 6, 2, 0});
  EXPECT_DEATH(HandOver(), "stops over 1 slots: 7-8");
}

TEST_F(SlotWatchDeathTest, AcceptsAFlushInTheWriteThatOwnsTheSlot) {
  const kv::SlotRecord emptied{.state = State::kOwned, .epoch = 9, .move = 9, .deletion = 3};
  HandOver();
  EXPECT_DEATH(Write(target_, emptied, "", /*group_rev=*/3), "with other data");
  Write(target_, emptied, "", /*group_rev=*/4);
  EXPECT_EQ(watch_.moved(), 1u);
}

TEST_F(SlotWatchDeathTest, AcceptsADeletionThatAHigherDatabaseNotes) {
  HandOver();
  std::string key, rev;
  exec::RecordPrefix({kSlot, 1}, exec::RecordKind::kDeletion, &key);
  AppendVarint(rev, 4);
  const kv::SlotRecord emptied{.state = State::kOwned, .epoch = 9, .move = 9};
  EXPECT_DEATH(Write(target_, emptied, "", /*group_rev=*/4), "with other data");
  more_ = {{key, rev}};
  Write(target_, emptied, "", /*group_rev=*/4);
  EXPECT_EQ(watch_.moved(), 1u);
}

TEST_F(SlotWatchDeathTest, AcceptsAFlushThatAHigherDatabaseNotes) {
  HandOver();
  std::string key, record;
  exec::RecordPrefix({kSlot, 1}, exec::RecordKind::kDatabase, &key);
  for (const uint64_t keys_expires_flushed : {0, 0, 3}) AppendVarint(record, keys_expires_flushed);
  more_ = {{key, record}};
  Write(target_, {.state = State::kOwned, .epoch = 9, .move = 9}, "", /*group_rev=*/4);
  EXPECT_EQ(watch_.moved(), 1u);
}

TEST_F(SlotWatchDeathTest, AcceptsAStepOfACopyInTheWriteThatOwnsTheSlot) {
  HandOver();
  mark_ = {.id = 4, .until_ms = 3000};
  EXPECT_DEATH(Write(target_, owned_, "v", /*group_rev=*/3), "ahead of its group");
  Write(target_, owned_, "v", /*group_rev=*/4);
  EXPECT_EQ(watch_.moved(), 1u);
}

TEST_F(SlotWatchDeathTest, OnlyTheNeighborsOfALockedKeyMayChange) {
  const kv::SlotRecord thawed{State::kOwned, 1, 9, 5, 0, 1};
  Write(source_, thawed, "v");
  Lock("neighbor");
  Write(source_, thawed, "w");
  Lock("k");
  EXPECT_DEATH(Write(source_, thawed, "w"), "a key .* while it was locked");
  EXPECT_DEATH(HandOver(), "handed over slot 7 with a lock");
  EXPECT_EQ(watch_.key_loans(), 2u);
}

TEST_F(SlotWatchDeathTest, NoticesTwoValuesWithOneGeneration) {
  for (const char* name : {"a", "b"}) {
    std::string key;
    exec::HeadKey(kSlot, name, &key);
    exec::EncodeHead({.expire_ms = std::nullopt, .generation = 2, .bytes_apart = 9, .payload = {}},
                     &more_[key]);
  }
  EXPECT_DEATH(Write(source_, {State::kOwned, 1, 9, 5, 0, 3}, "v"), "one generation");
}

TEST_F(SlotWatchDeathTest, NoticesEachViolation) {
  EXPECT_DEATH(Write(target_, owned_, "v"), "two owners");
  EXPECT_DEATH(Write(source_, {State::kOwned, 1, 9, 4, 2, 1}, "v"), "goes back");
  EXPECT_DEATH(Write(source_, {State::kFrozen, 1, 9, 5, 2, 1}, "w"), "while it was frozen");
  HandOver();
  EXPECT_DEATH(Purge(), "before another group owns it");
  EXPECT_DEATH(Write(target_, owned_, "w"), "with other data");
  EXPECT_DEATH(Write(target_, owned_, ""), "counts 1 keys");
  EXPECT_DEATH(Write(target_, owned_, "v", /*group_rev=*/2), "ahead of its group");
}

}  // namespace
}  // namespace kdb::sim

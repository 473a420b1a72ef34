// A scan that catches up with writes still makes the target equal to the source.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/kv/moves/move_fixture_test.h"
#include "pkg/shard/database.h"

namespace kdb::kv {
namespace {

class ScanCatchUpTest : public MoveTest {
 protected:
  ScanCatchUpTest()
      : MoveTest({.rules = {.limits = {.max_head_value_bytes = 20, .chunk_bytes = 16}},
                  .local = {.max_dirty_bytes = 8000}}) {
    for (int i = 0; shard::SlotOf(tag_) != shared_; ++i) tag_ = std::to_string(i);
  }

  static DirtyRecords& Dirty(TestGroup& group) { return group.replica.state().dirty(); }
  static PassReader Begin(TestAttempt& attempt) {
    attempt.Begin();
    return {attempt.from.replica.engine(), Dirty(attempt.from).Take()};
  }
  static absl::Status SendOp(PassReader& reader, TestAttempt& attempt, size_t bytes = 100) {
    const absl::StatusOr<std::string> changes = reader.Next(bytes);
    if (!changes.ok()) return changes.status();
    wire::Import put = attempt.Of(wire::ImportKind::kPut);
    put.changes = *changes;
    EXPECT_EQ(attempt.to.Import(put), "OK");
    return absl::OkStatus();
  }
  void Fill(std::string_view value) {
    for (int i = 10; i < 60; ++i) a_.Run(fmt::format("SET {{m}}{} {}", i, value));
  }

  // Into database 0 of two slots, or into database 2, which is in one of them.
  void WriteAnything(TestGroup& group) {
    const std::string key =
        fmt::format("{{{}}}{}", random_.OneIn(3) ? "m" : tag_, random_.Uniform(20));
    const std::array lines = {
        fmt::format("SET {} {} EX 9999", key, random_.Next()),
        "DEL " + key,
        "PERSIST " + key,
        fmt::format("SETRANGE {} {} x", key, random_.Uniform(90)),
        fmt::format("HSET {} {} {}", key, random_.Uniform(9), std::string(3000, 'v')),
        fmt::format("HEXPIRE {} 9999 FIELDS 2 1 2", key),
        fmt::format("EXPIRE {} {}", key, 9000 + random_.Uniform(99))};
    std::string line = lines[random_.Uniform(lines.size())];
    if (random_.OneIn(60)) line = random_.OneIn(4) ? "FLUSHALL" : "FLUSHDB";
    group.Run(CommandOp(line, random_.OneIn(2) ? 0 : 2));
  }

  void MoveUnderWrites(TestGroup& from, TestGroup& to, uint64_t move) {
    for (int i = 0; i < 60; ++i) WriteAnything(from);
    TestAttempt attempt{from, to, move, {std::min(shared_, moving_), std::max(shared_, moving_)}};
    attempt.sends_clock = true;
    for (PassReader reader = Begin(attempt); !reader.done();) {
      ASSERT_EQ(SendOp(reader, attempt), absl::OkStatus()) << move;
      if (random_.OneIn(2)) WriteAnything(from);
      if (random_.OneIn(3) && reader.CatchUp(Dirty(from))) ++cuts_;
    }
    attempt.Freeze();
    attempt.Complete();
    Dirty(from).Stop();
  }

  const shard::Slot shared_ = shard::SlotOfDatabase(2);
  std::string tag_;
  Random random_{7};
  int cuts_ = 0;
};

TEST_F(ScanCatchUpTest, AnyWritesAndFlushesDuringTheScanReachTheTarget) {
  TestGroup *from = &a_, *to = &b_;
  for (uint64_t move = 10; move < 70; ++move, std::swap(from, to)) {
    ASSERT_NO_FATAL_FAILURE(MoveUnderWrites(*from, *to, move));
    for (shard::Slot slot : {shared_, moving_})
      ASSERT_EQ(to->Records(slot), from->Records(slot)) << move;
  }
  EXPECT_GT(cuts_, 200);
}

TEST_F(ScanCatchUpTest, ATargetThatConvertsTimesKeepsItsIndexesRight) {
  b_.calendar = {b_.log.now_ms, 86'400'000};
  b_.log.now_ms += 86'400'000;
  TestGroup *from = &a_, *to = &b_;
  for (uint64_t move = 10; move < 40; ++move, std::swap(from, to)) {
    ASSERT_NO_FATAL_FAILURE(MoveUnderWrites(*from, *to, move));
    exec::SlotAudit audit;
    for (const auto& [key, value] : to->Records(shared_)) audit.Add(key, value);
    const SlotRecord counts = from->Record(shared_);
    ASSERT_EQ(audit.Check(shared_, counts.keys, counts.expires), absl::OkStatus()) << move;
  }
}

TEST_F(ScanCatchUpTest, ChangesAheadAreDroppedAndThoseBehindShareTheBytes) {
  Fill("old");
  PassReader reader = Begin(move_);
  while (reader.keys() < 20) ASSERT_TRUE(SendOp(reader, move_, 1).ok());
  Fill("new");
  ASSERT_TRUE(reader.CatchUp(Dirty(a_)));
  EXPECT_EQ(reader.backlog().records, 20);
  EXPECT_FALSE(reader.CatchUp(Dirty(a_)));
  while (reader.backlog().records > 0) ASSERT_TRUE(SendOp(reader, move_, 1).ok());
  EXPECT_EQ(reader.keys(), 39);
  ASSERT_TRUE(SendOp(reader, move_, SIZE_MAX).ok());
  EXPECT_EQ(b_.Records(moving_), a_.Records(moving_));
}

TEST_F(ScanCatchUpTest, ASlotStartsAgainWhenItsNotesOverflow) {
  Fill("old");
  PassReader reader = Begin(move_);
  ASSERT_TRUE(SendOp(reader, move_).ok());
  a_.Run("DEL {m}10");
  for (int i = 0; !Dirty(a_).size().all; ++i) a_.Run(fmt::format("SET {{m}}0{} v", i));
  ASSERT_TRUE(reader.CatchUp(Dirty(a_)));
  ASSERT_TRUE(SendOp(reader, move_, SIZE_MAX).ok());
  EXPECT_EQ(b_.Records(moving_), a_.Records(moving_));
}

TEST_F(ScanCatchUpTest, AChangedRecordThatTheEngineLosesFailsTheAudit) {
  Fill("old");
  PassReader reader = Begin(move_);
  ASSERT_TRUE(SendOp(reader, move_).ok());
  a_.Run("SET {m}10 new");
  const auto batch = a_.replica.engine().NewBatch();
  batch->Delete(a_.Records(moving_).begin()->first);
  ASSERT_TRUE(a_.replica.engine().Write(*batch).ok());
  ASSERT_TRUE(reader.CatchUp(Dirty(a_)));
  EXPECT_TRUE(absl::IsAborted(SendOp(reader, move_, SIZE_MAX)));
}

TEST_F(ScanCatchUpTest, ACutNeverSeesAWriteThatIsNotNoted) {
  storage::Engine& engine = a_.replica.engine();
  DirtyRecords& dirty = Dirty(a_);
  Begin(move_);
  const std::string key = RecordsOfSlot(moving_).lower + "key";
  storage::Overlay overlay(engine);
  auto write = [&](std::string_view value) {
    const auto batch = engine.NewBatch();
    overlay.Put(key, value);
    overlay.AddTo(*batch);
    dirty.BeginWrite(engine);
    ASSERT_TRUE(engine.Write(*batch).ok());
  };
  for (int i = 0; i < 2; ++i) {
    write("noted");
    EXPECT_FALSE(dirty.Cut(engine, /*retry=*/false));
    dirty.Note(overlay);
  }
  write("not noted");
  const DirtyCut cut = dirty.Cut(engine, /*retry=*/true).value();
  std::string value;
  ASSERT_TRUE(cut.snapshot->Get(key, &value).value());
  EXPECT_EQ(value, "noted");
  EXPECT_TRUE(cut.slots.at(moving_).keys.contains(key));
}

}  // namespace
}  // namespace kdb::kv

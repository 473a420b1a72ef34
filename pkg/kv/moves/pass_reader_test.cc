// Passes: what DirtyRecords notes and PassReader sends makes the target equal to the source.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/keyspace/encoding.h"
#include "pkg/kv/moves/move_fixture_test.h"

namespace kdb::kv {
namespace {

class PassTest : public MoveTest {
 protected:
  PassTest()
      : MoveTest({.rules = {.limits = {.max_head_value_bytes = 20, .chunk_bytes = 16}},
                  .local = {.max_dirty_bytes = 2000}}) {}

  // Changes the source's engine behind its back; no value: deletes the record.
  void Tamper(const std::string& key, const std::optional<std::string>& value) {
    auto batch = a_.replica.engine().NewBatch();
    value ? batch->Put(key, *value) : batch->Delete(key);
    ASSERT_TRUE(a_.replica.engine().Write(*batch).ok());
  }
  absl::Status ReadWholeSlot() {
    PassReader reader(a_.replica.engine(), {{moving_, {.ranges = {}, .all = true, .keys = {}}}});
    return reader.Next(SIZE_MAX).status();
  }
  DirtySize Dirty() { return a_.replica.state().dirty().size(); }
};

TEST_F(PassTest, AnyWritesBetweenPassesReachTheTarget) {
  Random random(7);
  auto write = [&] {
    const std::string key = fmt::format("{{m}}{}", random.Uniform(12));
    const std::array lines = {fmt::format("SET {} {}", key, random.Next()),
                              "DEL " + key,
                              "PERSIST " + key,
                              fmt::format("SETRANGE {} {} x", key, random.Uniform(90)),
                              "RENAME {m}0 " + key,
                              fmt::format("EXPIRE {} {}", key, 1 + random.Uniform(99))};
    return random.OneIn(40) ? "FLUSHALL" : lines[random.Uniform(lines.size())];
  };
  TestGroup* from = &a_;
  TestGroup* to = &b_;
  for (uint64_t move = 10; move < 20; ++move, std::swap(from, to)) {
    TestAttempt attempt{*from, *to, move, {moving_}};
    attempt.Begin();
    for (int pass = 0; pass < 3; ++pass) {
      attempt.Pass();
      for (uint64_t n = random.Uniform(30); n > 0; --n) from->Run(write());
    }
    attempt.Freeze();
    attempt.Complete();
    ASSERT_EQ(to->Records(moving_), from->Records(moving_)) << move;
    ASSERT_EQ(to->Record(moving_).keys, from->Record(moving_).keys);
  }
}

TEST_F(PassTest, AHotKeyIsSentOnceAndOtherSlotsNever) {
  a_.Run("SET m 0");
  move_.Begin();
  EXPECT_TRUE(Dirty().all);
  move_.Pass();
  for (int i = 0; i < 50; ++i) a_.Send({CommandOp("INCR m"), CommandOp("INCR s")});
  EXPECT_EQ(Dirty().records, 1);
  EXPECT_FALSE(Dirty().all);
  EXPECT_LT(move_.Pass(), 20);
  EXPECT_EQ(move_.Pass(), 0);
  a_.replica.state().dirty().Stop();
  a_.Run("INCR m");
  EXPECT_EQ(Dirty().records, 0);
}

TEST_F(PassTest, TooManyChangesMakeTheWholeSlotDirty) {
  a_.Run("SET {m}gone 0");
  move_.Begin();
  move_.Pass();
  a_.Run("DEL {m}gone");
  for (int i = 0; i < 30; ++i) a_.Run(fmt::format("SET {{m}}{} 1", i));
  EXPECT_TRUE(Dirty().all);
  move_.Pass();
  EXPECT_EQ(b_.Records(moving_), a_.Records(moving_));
}

TEST_F(PassTest, AMissingRecordOfAnyKindStopsThePass) {
  a_.Run("SET m 1 EX 100");
  a_.Run("SETRANGE {m}large 50 x");
  ASSERT_TRUE(ReadWholeSlot().ok());
  const auto records = a_.Records(moving_);
  ASSERT_EQ(records.size(), 9);
  for (const auto& [key, value] : records) {
    Tamper(key, std::nullopt);
    const absl::Status status = ReadWholeSlot();
    EXPECT_TRUE(absl::IsAborted(status)) << status;
    EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr("counts 2 keys"));
    Tamper(key, value);
  }
}

TEST_F(PassTest, RecordsOfUnknownKindsAreCopiedAndHeadsOfOtherDatabasesCount) {
  a_.Run("SET m 1");
  for (const auto& [key, value] : a_.Records(moving_)) {
    Tamper(key, std::nullopt);
    std::string in_database_3 = key;
    in_database_3[2] = static_cast<char>(key[2] | 3 << 4);
    Tamper(in_database_3, value);
  }
  Tamper(RecordsOfSlot(moving_).lower + "\x09page", "of a later release");
  move_.RunAll();
  EXPECT_EQ(b_.Records(moving_).size(), 3);
  EXPECT_EQ(b_.Records(moving_), a_.Records(moving_));
}

}  // namespace
}  // namespace kdb::kv

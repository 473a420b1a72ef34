#include "pkg/migrate/follow/source.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "pkg/migrate/compare/recorded_server_test.h"
#include "pkg/migrate/follow/fake_runtime_test.h"
#include "pkg/migrate/follow/psync.h"
#include "pkg/migrate/follow/relative_times.h"

namespace kdb::migrate::follow {
namespace {

TEST(SourceRepliesTest, PsyncRefusesAPositionThatNoMarkCanStore) {
  FakeRuntime runtime;
  const auto open = [&](const std::string& line, const std::optional<Position>& from) {
    const Access access = compare::RecordedAccess({"+OK\r\n", "+OK\r\n", line + "\r\n"});
    return Psync::Open(runtime, {"redis:1", access}, from).status();
  };
  EXPECT_TRUE(open("+FULLRESYNC abc 0", std::nullopt).ok());
  for (const char* line : {"+FULLRESYNC  0", "+FULLRESYNC a\tb 0", "+FULLRESYNC abc -1",
                           "+FULLRESYNC abc 9223372036854775807"}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(open(line, std::nullopt))) << line;
  }
  EXPECT_TRUE(open("+CONTINUE abc", Position()).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(open("+CONTINUE ", Position())));
}

TEST(SourceRepliesTest, NumbersOfInfoDoNotOverflow) {
  const Access access =
      compare::RecordedAccess({compare::RecordedBulk("second_repl_offset:-9223372036854775808\n"
                                                     "cmdstat_set:calls=9223372036854775807\n"
                                                     "cmdstat_del:calls=1\n")});
  Peer source("redis:1", access);
  const SourceState state = Inspect(source).value();
  EXPECT_LT(state.former_end, 0);
  EXPECT_EQ(state.write_calls, INT64_MAX);
}

SourceState StateOf(const std::string& info) {
  const Access access = compare::RecordedAccess({compare::RecordedBulk(info)});
  Peer source("redis:1", access);
  return Inspect(source).value();
}

TEST(SourceStateTest, OnlyAPopThatHasSurelyChangedNothingIsNoWrite) {
  const auto after = [](const std::string& command, int changes, int last_save) {
    return StateOf(
        fmt::format("rdb_changes_since_last_save:{}\nrdb_last_save_time:{}\ncmdstat_{}:calls=1\n",
                    changes, last_save, command));
  };
  const SourceState before = after("ping", 0, 100);
  EXPECT_EQ(after("brpop", 0, 100).WritesSince(before), 0);
  EXPECT_EQ(after("brpop", 1, 100).WritesSince(before), 1);
  EXPECT_EQ(after("brpop", 0, 160).WritesSince(before), 1);
  EXPECT_EQ(after("xreadgroup", 0, 100).WritesSince(before), 1);
}

TEST(SourceStateTest, ASuccessorMustHaveReachedTheEarlierOffset) {
  const SourceState earlier = StateOf("run_id:a\nmaster_replid:one\nmaster_repl_offset:500\n");
  const auto successor = [](const std::string& former_history, int first_own_offset) {
    return StateOf(
        fmt::format("run_id:b\nmaster_replid:new\nmaster_replid2:{}\nsecond_repl_offset:{}\n",
                    former_history, first_own_offset));
  };
  EXPECT_TRUE(StateOf("run_id:a\nmaster_replid:two\nsecond_repl_offset:-1\n").Continues(earlier));
  EXPECT_TRUE(successor("one", 501).Continues(earlier));
  EXPECT_FALSE(successor("one", 500).Continues(earlier));
  EXPECT_FALSE(successor("two", 900).Continues(earlier));
  EXPECT_FALSE(StateOf("run_id:b\n").Continues(StateOf("run_id:a\n")));
}

TEST(SourceStateTest, AServerThatWasPromotedAgainIsNotTrustedByItsRunId) {
  const SourceState earlier = StateOf("run_id:a\nmaster_replid:one\nmaster_repl_offset:500\n");
  const std::string promoted = "run_id:a\nmaster_replid:new\nsecond_repl_offset:501\n";
  EXPECT_TRUE(StateOf(promoted + "master_replid2:one\n").Continues(earlier));
  EXPECT_FALSE(StateOf(promoted + "master_replid2:two\n").Continues(earlier));
}

TEST(SourceStateTest, AMissingRunIdOrOffsetProvesNothing) {
  const SourceState unnamed = StateOf("master_replid:one\n");
  EXPECT_TRUE(unnamed.Continues(unnamed));
  EXPECT_FALSE(StateOf("master_replid:two\n").Continues(unnamed));
  EXPECT_FALSE(
      StateOf("run_id:b\nmaster_replid:one\n").Continues(StateOf("run_id:a\nmaster_replid:one\n")));
}

TEST(SourceRepliesTest, OnlySlotsThatExistCount) {
  SourceState primary;
  primary.is_in_cluster = true;
  for (const char* slots : {"1-16384", "0-9223372036854775807"}) {
    primary.slots = slots;
    EXPECT_FALSE(RequireAllSlots({primary}).ok()) << slots;
  }
}

TEST(SourceRepliesTest, AnImpossibleTimeSetsNoExpiry) {
  const std::string_view expire[] = {"EXPIRE", "key", "1"};
  RelativeTimes times;
  times.Note(expire, 0, 0);
  for (const char* seconds : {"-1", "9223372036854775807"}) {
    const Access access = compare::RecordedAccess(
        {"+OK\r\n*2\r\n" + compare::RecordedBulk(seconds) + "$1\r\n0\r\n:500\r\n"});
    Peer source("redis:1", access);
    Write write;
    EXPECT_FALSE(times.Correct(source, {&write, 1}).ok()) << seconds;
    EXPECT_EQ(write.request, "");
  }
}

}  // namespace
}  // namespace kdb::migrate::follow

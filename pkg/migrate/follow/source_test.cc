#include "pkg/migrate/follow/source.h"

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

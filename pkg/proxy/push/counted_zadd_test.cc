#include "pkg/proxy/push/counted_zadd.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/redis/words.h"

namespace kdb::proxy {
namespace {

TEST(CountedZaddTest, IsNeededOnlyIfTheReplyLeavesOutNewScores) {
  auto hides = [](std::string_view line) {
    const std::vector<std::string_view> args = redis::Words(line);
    return HidesNewScores(*redis::FindCommand(args[0]), args);
  };
  for (const char* line : {"zadd z 1 m", "zadd ch 1 ch", "zadd z xx GT 1 incr", "zadd z nx xx"}) {
    EXPECT_TRUE(hides(line)) << line;
  }
  for (const char* line : {"zadd z ch 1 m", "zadd z xx lt INCR 1 m", "sadd s m"}) {
    EXPECT_FALSE(hides(line)) << line;
  }
}

TEST(CountedZaddTest, CountsTheMembersBeforeAndAfter) {
  std::vector<std::string> lines;
  std::vector<std::string_view> args;
  for (const routing::QueuedCommand& queued :
       CountedZadd(*redis::FindCommand("zadd"), redis::Words("ZADD z GT 1 m"), 3)) {
    queued.args.Views(&args);
    lines.push_back(fmt::format("{}: {}", queued.database, fmt::join(args, " ")));
  }
  EXPECT_THAT(lines, ::testing::ElementsAre("3: zcard z", "3: ZADD z CH GT 1 m", "3: zcard z"));
}

TEST(CountedZaddTest, TheClientGetsTheReplyOfItsOwnCommand) {
  using ::testing::FieldsAre;
  EXPECT_THAT(OutcomeOfCountedZadd("*3\r\n:5\r\n:3\r\n:7\r\n"), FieldsAre(":2\r\n", true));
  EXPECT_THAT(OutcomeOfCountedZadd("*3\r\n:5\r\n:1\r\n:5\r\n"), FieldsAre(":0\r\n", true));
  EXPECT_THAT(OutcomeOfCountedZadd("*3\r\n:5\r\n:0\r\n:5\r\n"), FieldsAre(":0\r\n", false));
  EXPECT_THAT(OutcomeOfCountedZadd("*3\r\n:5\r\n-ERR x\r\n:5\r\n"), FieldsAre("-ERR x\r\n", false));
  EXPECT_THAT(OutcomeOfCountedZadd("-UNKNOWN y\r\n"), FieldsAre("-UNKNOWN y\r\n", false));
}

}  // namespace
}  // namespace kdb::proxy

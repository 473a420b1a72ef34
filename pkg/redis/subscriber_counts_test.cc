#include "pkg/redis/subscriber_counts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace kdb::redis {
namespace {

std::string AskCounts(std::string_view encoded, const std::vector<std::string_view>& args) {
  const Command* command = nullptr;
  EXPECT_TRUE(Resolve(args, &command).ok());
  std::string out;
  resp::ReplyWriter reply(resp::Version::kResp2, out);
  SubscriberCounts::Answer(encoded, *command, args, reply);
  return out;
}

TEST(SubscriberCountsTest, AnswersEachQuestionFromItsKindOfNames) {
  SubscriberCounts counts;
  counts.Add(SubscriberCounts::Kind::kChannel, "b", 2);
  counts.Add(SubscriberCounts::Kind::kChannel, "a", 1);
  counts.Add(SubscriberCounts::Kind::kPattern, "*", 5);
  counts.Add(SubscriberCounts::Kind::kShardChannel, "s", 3);
  const std::string& all = counts.encoded();
  EXPECT_EQ(AskCounts(all, {"pubsub", "numsub", "b", "s"}),
            "*4\r\n$1\r\nb\r\n:2\r\n$1\r\ns\r\n:0\r\n");
  EXPECT_EQ(AskCounts(all, {"pubsub", "shardnumsub", "s"}), "*2\r\n$1\r\ns\r\n:3\r\n");
  EXPECT_EQ(AskCounts(all, {"pubsub", "channels", "[ax]"}), "*1\r\n$1\r\na\r\n");
  EXPECT_EQ(AskCounts(all, {"pubsub", "numpat"}), ":1\r\n");
}

TEST(SubscriberCountsTest, TooManyNamesGiveAnErrorAndNoWrongCount) {
  SubscriberCounts counts;
  EXPECT_FALSE(counts.Add({}, std::string(SubscriberCounts::kMaxBytes, 'c'), 1));
  EXPECT_FALSE(counts.Add({}, "c", 1));
  EXPECT_THAT(AskCounts(counts.encoded(), {"pubsub", "numpat"}), ::testing::HasSubstr("64 KiB"));
}

}  // namespace
}  // namespace kdb::redis

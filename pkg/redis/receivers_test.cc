#include "pkg/redis/receivers.h"

#include <gtest/gtest.h>

#include <string>

#include "pkg/redis/subscriber_counts.h"

namespace kdb::redis {
namespace {

class ReceiversTest : public ::testing::Test {
 protected:
  using Counts = SubscriberCounts;
  using Need = Publishers::Need;

  static std::string Rows(Counts::Scope scope) {
    std::string rows(1, scope);
    Counts::AppendRow(rows, Counts::Kind::kChannel, "news", 2);
    Counts::AppendRow(rows, Counts::Kind::kChannel, "quiet", 0);
    Counts::AppendRow(rows, Counts::Kind::kShardChannel, "news", 10);
    Counts::AppendRow(rows, Counts::Kind::kPattern, "n*", 100);
    Counts::AppendRow(rows, Counts::Kind::kPattern, "*s", 1000);
    return rows;
  }
  static std::optional<int64_t> Publish(Receivers& receivers, std::string_view channel) {
    return receivers.Count(channel, /*shard_channel=*/false, /*may_defer=*/true);
  }
};

TEST_F(ReceiversTest, PatternsCountForChannelsButNotForShardChannels) {
  const std::string rows = Rows(Counts::kComplete);
  Receivers receivers(rows);
  EXPECT_EQ(Publish(receivers, "news"), 1102);
  EXPECT_EQ(Publish(receivers, "night"), 100);
  EXPECT_EQ(Publish(receivers, "other"), 0);
  EXPECT_EQ(receivers.Count("news", /*shard_channel=*/true, /*may_defer=*/true), 10);
  EXPECT_EQ(receivers.Count("night", /*shard_channel=*/true, /*may_defer=*/true), 0);
}

TEST_F(ReceiversTest, AChannelOutsideASelectionWaitsOnlyIfALaterEntryCanHaveIt) {
  const std::string some = Rows(Counts::kSelected), last = Rows(Counts::kTooMany);
  Receivers selected(some), too_many(last);
  for (Receivers* receivers : {&selected, &too_many}) {
    EXPECT_EQ(Publish(*receivers, "news"), 1102);
    EXPECT_EQ(Publish(*receivers, "quiet"), 0);
    EXPECT_EQ(receivers->Count("other", /*shard_channel=*/false, /*may_defer=*/false), 1);
    EXPECT_EQ(receivers->TakeNeed(), Need::kNothing);
  }
  EXPECT_EQ(Publish(too_many, "other"), 1);
  EXPECT_EQ(Publish(selected, "other"), std::nullopt);
  EXPECT_EQ(selected.TakeNeed(), Need::kAllNames);
  EXPECT_EQ(selected.TakeNeed(), Need::kNothing);
}

TEST_F(ReceiversTest, MissingOrDamagedBytesGiveOne) {
  const std::string rows = Rows(Counts::kSelected);
  for (const std::string& bytes :
       {std::string(), rows.substr(0, rows.size() - 1), "\4" + rows.substr(1), rows + "\7\1x\1"}) {
    Receivers receivers(bytes);
    EXPECT_EQ(Publish(receivers, "news"), 1);
    EXPECT_EQ(Publish(receivers, "other"), 1);
  }
}

TEST_F(ReceiversTest, TheWorkOnPatternsIsBoundedForTheWholeEntry) {
  std::string rows(1, Counts::kComplete);
  Counts::AppendRow(rows, Counts::Kind::kPattern, "*" + std::string(1000, 'a') + "b", 5);
  Receivers receivers(rows);
  const std::string channel(4000, 'a');
  EXPECT_EQ(Publish(receivers, channel), 0);
  for (int i = 0; i < 3; ++i) Publish(receivers, channel);
  EXPECT_EQ(Publish(receivers, channel), 1);
}

TEST_F(ReceiversTest, PublishersKeepTheLargestNeedOfABoundedNumberOfScripts) {
  Publishers publishers;
  publishers.Note("first", Need::kAllNames);
  publishers.Note("first", Need::kArguments);
  EXPECT_EQ(publishers.NeedOf("first"), Need::kAllNames);
  for (size_t i = 1; i <= Publishers::kMaxScripts; ++i) {
    publishers.Note(std::to_string(i), Need::kArguments);
  }
  EXPECT_EQ(publishers.NeedOf("first"), Need::kNothing);
  EXPECT_EQ(publishers.NeedOf(std::to_string(Publishers::kMaxScripts)), Need::kArguments);
}

}  // namespace
}  // namespace kdb::redis

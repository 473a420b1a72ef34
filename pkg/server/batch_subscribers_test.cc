// The leader's choice of subscribers, as the replicas read it.
#include "pkg/server/batch_subscribers.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "pkg/redis/receivers.h"
#include "pkg/wire/batch.h"
#include "pkg/wire/loan.h"

namespace kdb::server {
namespace {

class BatchSubscribersTest : public ::testing::Test {
 protected:
  using Kind = pubsub::SubscriberTable::Kind;
  using Need = redis::Publishers::Need;

  BatchSubscribersTest() {
    table_.SetSettled(true);
    table_.Set(Kind::kChannel, "news", 2);
    table_.Set(Kind::kShardChannel, "news", 5);
    table_.Set(Kind::kPattern, "n*", 10);
  }
  void AddChannels(int count) {
    for (int i = 0; i < count; ++i) table_.Set(Kind::kChannel, "user:" + std::to_string(i), 3);
  }
  static std::string BatchWith(const std::vector<wire::CommandArgs>& commands) {
    wire::Op op;
    op.commands.assign(commands.begin(), commands.end());
    wire::BatchBuilder builder;
    builder.AddOp(op);
    return builder.Finish({});
  }
  std::string For(const std::vector<wire::CommandArgs>& commands) const {
    return SubscribersForBatch(BatchWith(commands), {table_, publishers_, asked_});
  }
  static std::optional<int64_t> Count(std::string_view encoded, std::string_view channel,
                                      bool shard_channel = false) {
    return redis::Receivers(encoded).Count(channel, shard_channel, /*may_defer=*/true);
  }

  pubsub::SubscriberTable table_;
  redis::Publishers publishers_;
  bool asked_ = false;
  const wire::CommandArgs script_ = {"EVALSHA", "digest", "1", "key", "news", "quiet"};
};

TEST_F(BatchSubscribersTest, EveryScriptGetsASmallTable) {
  EXPECT_EQ(For({script_}), table_.All());
  EXPECT_EQ(For({{"SET", "a", "news"}}), "");
}

TEST_F(BatchSubscribersTest, AScriptGetsNoMoreOfALargeTableThanItHasNeeded) {
  AddChannels(1000);
  EXPECT_EQ(For({script_}).size(), 1);
  EXPECT_EQ(Count(For({script_}), "news"), std::nullopt);

  publishers_.Note("digest", Need::kArguments);
  const std::string selection = For({script_});
  EXPECT_LT(selection.size(), 50);
  EXPECT_EQ(Count(selection, "news"), 12);
  EXPECT_EQ(Count(selection, "news", /*shard_channel=*/true), 5);
  EXPECT_EQ(Count(selection, "quiet"), 0);
  EXPECT_EQ(Count(selection, "user:7"), std::nullopt);

  publishers_.Note("digest", Need::kAllNames);
  EXPECT_EQ(Count(For({script_}), "user:7"), 3);
  EXPECT_EQ(For({{"FCALL", "silent", "0"}}).size(), 1);
}

TEST_F(BatchSubscribersTest, ArgumentsAreCountedHoweverManyNamesThereAre) {
  AddChannels(10'000);
  publishers_.Note("digest", Need::kAllNames);
  EXPECT_EQ(Count(For({script_}), "news"), 12);
  EXPECT_EQ(Count(For({script_}), "user:7"), 1);
}

TEST_F(BatchSubscribersTest, ATransactionIsNeverDeferred) {
  AddChannels(100);
  const std::string long_name(4000, 'n');
  for (const std::string_view channel : {std::string_view("news"), std::string_view(long_name)}) {
    const std::string inner = BatchWith({{"PUBLISH", channel, "x"}, {"spublish", "user:7", "x"}});
    for (const std::string& encoded : {SubscribersForBatch(inner, {table_, publishers_}),
                                       For({{wire::kRunCommand, "run", inner}})}) {
      EXPECT_EQ(Count(encoded, channel), channel == "news" ? 12 : 10);
      EXPECT_EQ(Count(encoded, "user:7", /*shard_channel=*/true), 0);
    }
  }
}

TEST_F(BatchSubscribersTest, TooManyPatternsMakeEveryNumberUnknown) {
  for (int i = 0; i < 10'000; ++i) table_.Set(Kind::kPattern, "user:*" + std::to_string(i), 1);
  EXPECT_EQ(Count(For({{"PUBLISH", "news", "x"}}), "news"), 1);
  for (int i = 0; i < 10'000; ++i) table_.Set(Kind::kPattern, "user:*" + std::to_string(i), 0);
  EXPECT_EQ(Count(For({{"PUBLISH", "news", "x"}}), "news"), 12);
}

TEST_F(BatchSubscribersTest, ANewLeaderServesOnlyPubsub) {
  AddChannels(1000);
  table_.SetSettled(false);
  EXPECT_EQ(For({script_, {"PUBLISH", "news", "x"}}), "");
  asked_ = true;
  EXPECT_EQ(For({script_}), table_.All());
  EXPECT_EQ(For({{"PUBLISH", "news", "x"}}), "");
  table_.SetSettled(true);
  EXPECT_EQ(For({script_}), table_.All());
}

}  // namespace
}  // namespace kdb::server

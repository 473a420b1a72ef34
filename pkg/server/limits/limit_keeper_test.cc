#include "pkg/server/limits/limit_keeper.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/applying_node_test.h"
#include "pkg/server/limits/limit_calls.h"
#include "pkg/shard/database.h"
#include "pkg/testing/fake_clock.h"

namespace kdb::server {
namespace {

class LimitKeeperTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kLimit = 1 << 20;
  static constexpr shard::Slot kSlot = shard::SlotOfDatabase(2);

  LimitKeeperTest() {
    proposer_.SetNode(&node_, node_.state.get());
    proposer_.SetVoters({1});
    proposer_.StartLeading(1, 0);
    Log(kv::EntryKind::kOpenSession, {});
    Log(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel));
    Log(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots({{kSlot}, 1, 1}));
  }

  void Log(kv::EntryKind kind, std::string_view body) {
    proposer_.Propose(kind, body, [](const auto& result) { EXPECT_TRUE(result.ok()); });
  }
  void Pass(int ms) { loop_.RunFor(std::chrono::milliseconds(ms)); }

  // Like a proxy, it sends the command again while that has to wait.
  std::string Run(const wire::CommandArgs& args) {
    wire::Op op;
    op.resume = true;
    op.slots = {kSlot};
    op.databases = {2};
    op.commands = {args};
    for (int tries = 0; tries < 1000; ++tries, Pass(5)) {
      wire::BatchBuilder batch;
      batch.AddOp(op);
      Log(kv::EntryKind::kBatch, batch.Finish({.session = 1, .seq = ++seq_}));
      const auto reply = wire::DecodeBatchReply(node_.log.back().second.view()).value();
      const wire::Result& result = reply.results.at(0);
      if (result.code != wire::ResultCode::kFrozen) return std::string(result.reply);
    }
    return "-TIMEOUT";
  }
  std::string Write(size_t bytes) {
    return Run({"SET", fmt::format("k{}", ++keys_), std::string(bytes, 'v')});
  }

  absl::StatusOr<limitspb::SetReply> Set(uint64_t bytes, bool evicts, bool confirmed = false,
                                         uint32_t number = 2) {
    limitspb::SetRequest request;
    request.mutable_change()->set_number(number);
    request.mutable_change()->set_max_bytes(bytes);
    request.mutable_change()->set_evicts(evicts);
    request.mutable_change()->set_confirmed(confirmed);
    absl::StatusOr<limitspb::SetReply> reply;
    SetLimit(*node_.state, proposer_, request, [&reply](const auto& result) { reply = result; });
    Pass(2);
    return reply;
  }
  limitspb::Database Get() const {
    limitspb::GetRequest request;
    request.set_number(2);
    return GetLimit(*node_.state, request).value();
  }
  uint64_t Stored() const { return kv::EstimateDatabase(node_.state->engine(), 2).value().likely; }
  double Gauge(const std::string& name) {
    return metrics_.AddGauge(name, "", {{"database", "2"}}).Value();
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  const std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("limits");
  ApplyingNode node_{loop_};
  Proposer proposer_{clock_};
  obs::Registry metrics_;
  bool leads_ = true;
  uint64_t seq_ = 0;
  int keys_ = 0;
  LimitKeeper keeper_{{.state = *node_.state,
                       .op_memory = 4 << 10,  // a step evicts only a few keys
                       .proposer = proposer_,
                       .executor = *executor_,
                       .clock = clock_,
                       .metrics = metrics_,
                       .leads = [this] { return leads_; },
                       .on_fatal = [](const absl::Status& why) { ADD_FAILURE() << why; }}};
};

TEST_F(LimitKeeperTest, ACacheThatIsWrittenWithoutAPauseStaysNearItsLimit) {
  ASSERT_TRUE(Set(kLimit, /*evicts=*/true).ok());
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(Write(48 << 10), "+OK\r\n");
    ASSERT_LE(Stored(), kLimit * 6 / 5);
  }
  Pass(2000);
  EXPECT_EQ(Get().keys(), 21);
  EXPECT_EQ(Get().evicted_keys(), 179);
  EXPECT_EQ(Get().used_bytes(), Stored());
  node_.log.clear();
  Pass(5000);
  EXPECT_TRUE(node_.log.empty()) << "an idle database needs no entries";
}

TEST_F(LimitKeeperTest, AKeyLargerThanTheLimitGoesAloneAlsoUnderANewLeader) {
  ASSERT_TRUE(Set(kLimit, /*evicts=*/true).ok());
  for (int i = 0; i < 100; ++i) Write(1000);
  for (const bool leads : {true, false}) {
    leads_ = leads;
    Pass(100);
    EXPECT_EQ(Write(2 * kLimit), "+OK\r\n");
    leads_ = true;
    Pass(1000);
    EXPECT_EQ(Get().keys(), 100);
    EXPECT_LT(Stored(), kLimit);
  }
}

TEST_F(LimitKeeperTest, AFullDatabaseKeepsItsKeysAndSoonSeesFreedRoom) {
  ASSERT_TRUE(Set(kLimit, /*evicts=*/false).ok());
  for (int i = 0; i < 11; ++i) ASSERT_EQ(Write(100'000), "+OK\r\n");
  Pass(200);
  EXPECT_THAT(Write(1), ::testing::StartsWith("-OOM database 2"));
  EXPECT_EQ(Get().keys(), 11);
  EXPECT_EQ(Gauge("kdb_database_full"), 1);
  Run({"DEL", "k1"});
  Pass(200);
  EXPECT_EQ(Write(1), "+OK\r\n");
  EXPECT_EQ(Gauge("kdb_database_limit_bytes"), kLimit);
  leads_ = false;
  Pass(100);
  EXPECT_EQ(Gauge("kdb_database_limit_bytes"), 0);
}

TEST_F(LimitKeeperTest, WritersOfACacheFarAboveItsLimitWaitAndThenGetAnError) {
  Run({"EVAL", "for i = 1, 15000 do redis.call('set', i, ('v'):rep(200)) end", "0"});
  ASSERT_TRUE(Set(kLimit, /*evicts=*/true, /*confirmed=*/true).ok());
  const auto began = loop_.Now();
  EXPECT_THAT(Write(1), ::testing::HasSubstr("eviction has not caught up"));
  EXPECT_GE(loop_.Now() - began, std::chrono::milliseconds(1900));
  Pass(30'000);
  EXPECT_NEAR(Stored(), kLimit, 300);
  EXPECT_EQ(Write(1), "+OK\r\n");
}

TEST_F(LimitKeeperTest, ASurprisingChangeNeedsAConfirmation) {
  Write(2 * kLimit);
  EXPECT_EQ(
      Set(kLimit, false).value().reason(),
      "database 2 holds about 2 MiB, which is more than 1 MiB: it would refuse writes at once");
  EXPECT_EQ(Set(9 * kLimit, true).value().outcome(), limitspb::SetReply::HAS_KEYS);
  EXPECT_EQ(Get().max_bytes(), 0);
  EXPECT_TRUE(Set(kLimit, false, /*confirmed=*/true).value().database().full());
  EXPECT_EQ(Set(kLimit, false).value().outcome(), limitspb::SetReply::DONE);
  EXPECT_EQ(Set(kLimit + 1, false).value().outcome(), limitspb::SetReply::DONE);
}

TEST_F(LimitKeeperTest, ADatabaseWithAnEventStreamMayOnlyRefuseWrites) {
  ASSERT_EQ(Run({"kdb.setstreamrule", "events"}), "+OK\r\n");
  const absl::Status refusal = Set(kLimit, /*evicts=*/true, /*confirmed=*/true).status();
  EXPECT_TRUE(absl::IsInvalidArgument(refusal));
  EXPECT_THAT(refusal.ToString(), ::testing::HasSubstr("remove its notify-keyspace-stream"));
  EXPECT_EQ(Get().max_bytes(), 0);
  EXPECT_EQ(Set(kLimit, /*evicts=*/false).value().outcome(), limitspb::SetReply::DONE);
}

TEST_F(LimitKeeperTest, ALowerLimitIsAlsoJudgedByKeysThatAreNotCountedYet) {
  leads_ = false;
  ASSERT_TRUE(Set(9 * kLimit, /*evicts=*/true).ok());
  Write(2 * kLimit);
  EXPECT_EQ(Set(kLimit, true).value().outcome(), limitspb::SetReply::BELOW_STORED);
}

TEST_F(LimitKeeperTest, RefusesDatabase0AndThoseOfOtherGroups) {
  EXPECT_TRUE(absl::IsInvalidArgument(Set(kLimit, true, true, 0).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Set(kLimit, true, true, 258).status()));
  EXPECT_TRUE(absl::IsUnavailable(Set(kLimit, true, true, 3).status()));
}

}  // namespace
}  // namespace kdb::server

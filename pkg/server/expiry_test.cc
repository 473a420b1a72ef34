#include "pkg/server/expiry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/applying_node_test.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::server {
namespace {

using kv::EntryKind;

constexpr size_t kLeadersOpMemory = 2 << 20;

class LeaderExpiryTest : public ::testing::Test {
 protected:
  // Lets 1000 keys expire, and keeps only the leader's own entries in the log.
  void Expire() {
    proposer_.SetNode(&node_, node_.state.get());
    proposer_.SetVoters({1});
    proposer_.StartLeading(1, 0);
    auto ignore = [](const absl::StatusOr<Payload>&) {};
    const shard::Slot slot = shard::SlotOf("k");
    proposer_.Propose(EntryKind::kOpenSession, {}, ignore);
    proposer_.Propose(EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel), ignore);
    proposer_.Propose(EntryKind::kOwnSlots, kv::EncodeOwnSlots({{slot}, 1, 1}), ignore);
    wire::Op op;
    op.slots = {slot};
    op.commands.push_back(
        {"EVAL", "for i = 1, 1000 do redis.call('set', '{k}' .. i, 1, 'px', 50) end", "1", "k"});
    wire::BatchBuilder batch;
    batch.AddOp(op);
    proposer_.Propose(EntryKind::kBatch, batch.Finish({.session = 1, .seq = 1}), ignore);
    ASSERT_EQ(node_.state->stats().keys, 1000);
    node_.log.clear();

    Expiry expiry({}, {.state = *node_.state,
                       .op_memory = kLeadersOpMemory,
                       .proposer = proposer_,
                       .throttle = throttle_,
                       .executor = *executor_,
                       .clock = clock_,
                       .logger = obs::NullLogger(),
                       .leads = [] { return true; },
                       .on_fatal = [](const absl::Status& why) { ADD_FAILURE() << why; }});
    expiry.Start();
    loop_.RunFor(std::chrono::seconds(1));
    expiry.Stop();
    EXPECT_EQ(node_.state->stats().keys, 0);
  }
  kv::DecodedEntry At(size_t i) const {
    return kv::DecodeEntry(node_.log.at(i).first.view()).value();
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  const std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("background");
  ApplyingNode node_{loop_};
  Proposer proposer_{clock_};
  SlotThrottle throttle_;
};

TEST_F(LeaderExpiryTest, EachStepCarriesItsBudget) {
  Expire();
  for (size_t i = 0; i < node_.log.size(); ++i) {
    ASSERT_EQ(At(i).kind, EntryKind::kExpireKeys);
    EXPECT_EQ(kv::DecodeExpireKeys(At(i).body)->budget_bytes, kLeadersOpMemory);
  }
}

TEST_F(LeaderExpiryTest, RoundsRestWhileAMoveThrottlesWriters) {
  throttle_.Start({});
  Expire();
  EXPECT_GE(At(1).leader_time_ms - At(0).leader_time_ms, 50);
}

}  // namespace
}  // namespace kdb::server

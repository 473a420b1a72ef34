// "Expired keys are deleted at least as fast as clients create them" (docs/guarantees.md).
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <numeric>

#include "pkg/base/random.h"
#include "pkg/server/applying_node_test.h"
#include "pkg/server/expiry.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/seeds.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::server {
namespace {

// A leader with a slow log, and a client that creates keys with a TTL.
class ExpiringLoad {
 public:
  ExpiringLoad(size_t op_memory, std::chrono::milliseconds log_delay)
      : expiry_({}, {.state = *node_.state,
                     .op_memory = op_memory,
                     .proposer = proposer_,
                     .throttle = throttle_,
                     .executor = *executor_,
                     .clock = clock_,
                     .logger = obs::NullLogger(),
                     .leads = [] { return true; },
                     .on_fatal = [](const absl::Status& why) { ADD_FAILURE() << why; }}) {
    node_.answer_after = log_delay;
    proposer_.SetNode(&node_, node_.state.get());
    proposer_.SetVoters({1});
    proposer_.StartLeading(1, 0);
    Log(kv::EntryKind::kOpenSession, {});
    Log(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel));
    std::vector<shard::Slot> slots(shard::kSlots);
    std::iota(slots.begin(), slots.end(), 0);
    Log(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots({slots, 1, 1}));
    expiry_.Start();
  }
  ~ExpiringLoad() { expiry_.Stop(); }

  void Create(uint64_t keys, const std::string& value, std::chrono::milliseconds ttl) {
    const std::string ttl_ms = std::to_string(ttl.count());
    wire::BatchBuilder batch;
    for (uint64_t i = 0; i < keys; ++i) {
      const std::string key = std::to_string(created_++);
      wire::Op op;
      op.slots = {shard::SlotOf(key)};
      op.commands.push_back({"SET", key, value, "PX", ttl_ms});
      batch.AddOp(op);
    }
    ++seq_;
    Log(kv::EntryKind::kBatch, batch.Finish({.session = 1, .seq = seq_, .ack_below = seq_}));
    ASSERT_EQ(node_.state->stats().expiries_set, created_);
  }
  void Pass(std::chrono::milliseconds span) { loop_.RunFor(span); }
  uint64_t stored() const { return node_.state->stats().keys; }

 private:
  void Log(kv::EntryKind kind, const std::string& body) {
    proposer_.Propose(kind, body, [](const absl::StatusOr<Payload>&) {});
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  const std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("background");
  ApplyingNode node_{loop_};
  Proposer proposer_{clock_};
  SlotThrottle throttle_;
  Expiry expiry_;
  uint64_t created_ = 0;
  uint64_t seq_ = 0;
};

// A tick is the log's delay. Rounds of the base size would delete only 128 keys in a tick.
TEST(ExpiryRandomTest, ExpiredKeysDoNotPileUp) {
  constexpr int kTicks = 60;
  // The first look comes within 5 ticks. Each round lasts 4, and pays for the one before.
  constexpr uint64_t kLagTicks = 15;
  const testing::Seeds seeds = testing::SeedsToRun(2);
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    Random random(seed);
    const std::chrono::milliseconds tick(20 + random.Uniform(200));
    const uint64_t rate = 400 + random.Uniform(400);  // most keys in a tick
    const uint64_t ttl_ticks = 1 + random.Uniform(8);
    ExpiringLoad load(/*op_memory=*/size_t{2 << 20} << random.Uniform(4), tick);
    for (int i = 0; i < kTicks; ++i) {
      const uint64_t keys = rate - random.Uniform(rate / 4);
      const std::string value(random.Uniform(500), 'v');
      load.Create(keys, value, tick * (1 + random.Uniform(ttl_ticks)));
      load.Pass(tick);
      ASSERT_LE(load.stored(), rate * (ttl_ticks + kLagTicks)) << "after tick " << i;
    }
    load.Pass(tick * 200);
    EXPECT_EQ(load.stored(), 0);
  }
}

}  // namespace
}  // namespace kdb::server

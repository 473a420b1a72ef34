// A group or a slot that nobody serves must not hold up the commands for the others.
#include "pkg/routing/router_fixture_test.h"
#include "pkg/routing/router_metrics.h"

namespace kdb::routing {
namespace {

class RouterBacklog : public RouterFixture {
 protected:
  static constexpr size_t kBatchOps = 4;
  static constexpr size_t kCommands = 200;

  void SetUp() override {
    RouterOptions options;
    options.max_queued_bytes = 20'000;
    options.max_batch_ops = kBatchOps;
    Make(options, links_);
  }
  // From several clients, some each millisecond, until too much is queued.
  void FillUp(const std::string& command) {
    for (size_t i = 0; i < kCommands; ++i) {
      Send(command, clients_[i % 8]);
      if (i % 20 == 0) Settle();
    }
    EXPECT_FALSE(router_->lines().admits_all());
  }
  // Past the deadlines of all; how many ops are still held.
  size_t HeldAfterDeadline() {
    RunFor(10'001 * kMs);
    router_->lines().Serve();
    EXPECT_TRUE(router_->lines().admits_all());
    EXPECT_GE(TakeReplies().size(), kCommands);
    RunFor(250 * kMs);
    return static_cast<size_t>(RouterMetrics(metrics_).queued_ops.Value());
  }

  ClientHandle clients_[8];
};

TEST_F(RouterBacklog, WritesBehindADoubtfulBatchAreLetGoAtTheirDeadline) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Settle();
  link.handler.OnBroken(absl::UnavailableError("gone"));
  FillUp("set a 1");
  EXPECT_LE(HeldAfterDeadline(), 2 * kBatchOps);
}

TEST_F(RouterBacklog, ReadsBehindThoseInFlightAreLetGoAtTheirDeadline) {
  Ready();
  FillUp("get a");
  EXPECT_LE(HeldAfterDeadline(), 4 * kBatchOps);  // more are in flight than of writes
}

TEST_F(RouterBacklog, WhatWaitsForAnOwnerIsLetGoAtItsDeadline) {
  router_->SetCatalog(TableOf(1, {{1, 1, 0}}));
  FillUp("set a 1");
  EXPECT_EQ(HeldAfterDeadline(), 0u);
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterBacklog, WhatWaitsForACatalogIsLetGoAtItsDeadline) {
  FillUp("dbsize");
  EXPECT_EQ(HeldAfterDeadline(), 0u);
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::routing

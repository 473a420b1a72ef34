#include "pkg/server/proposer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/log_time_watch.h"
#include "pkg/server/moves/mover_fixture_test.h"
#include "pkg/testing/idle_raft_node.h"

namespace kdb::server {
namespace {

using ::testing::ElementsAre;

class RecordingNode final : public testing::IdleRaftNode {
 public:
  void ProposeInTerm(raft::Term term, Payload, raftnode::ProposeDone) override {
    terms.push_back(term);
  }
  std::vector<raft::Term> terms;
};

// Raft may lead before the proposer is told: without a stamp from its clock, nothing may be logged.
// The node is asked all the same, for a full disk has an answer of its own.
TEST(ProposerTest, ProposesOnlyForTheTermThatItIsToldToLead) {
  SystemClock clock;
  RecordingNode node;
  Proposer proposer(clock);
  proposer.SetNode(&node, nullptr);
  proposer.SetVoters({1});
  auto propose = [&] {
    proposer.Propose(kv::EntryKind::kTick, {}, [](const absl::StatusOr<Payload>&) {});
  };
  propose();
  proposer.StartLeading(3, 7);
  propose();
  proposer.StopLeading();
  propose();
  EXPECT_THAT(node.terms, ElementsAre(0, 3, 0));
}

TEST(ProposerTest, ADoubtThatEndsBeforeTheNextLookIsStillReported) {
  testing::SimLoop loop(1);
  const testing::FakeClock clock(loop, 1'700'000'000'000);
  RecordingNode node;
  Proposer proposer(clock);
  proposer.SetNode(&node, nullptr);
  proposer.SetVoters({1, 2, 3});
  proposer.StartLeading(3, 7);
  proposer.OnPeerClock(2, clock.WallMillis() - 60'000, {});
  proposer.Propose(kv::EntryKind::kTick, {}, [](const absl::StatusOr<Payload>&) {});
  proposer.OnPeerClock(3, clock.WallMillis(), {});
  loop.RunFor(std::chrono::milliseconds(10));
  EXPECT_TRUE(proposer.InDoubt());
  EXPECT_FALSE(proposer.InDoubt());
}

// A run or a return sets log time to that of another group, which may be ahead.
TEST(ProposerTest, ItsClockRunsOnFromALogTimeThatAnEntryHasLifted) {
  testing::SimLoop loop(1);
  FakeGroup group(loop, 1);
  const testing::FakeClock clock(loop, group.LogNowMs());
  RecordingNode node;
  Proposer proposer(clock);
  proposer.SetNode(&node, &group.state());
  proposer.SetVoters({1});
  proposer.StartLeading(3, group.LogNowMs());

  const wire::LoanId id{.home = 2};
  const int64_t lifted_ms = proposer.NowMs() + 900;
  const std::string outcome =
      wire::EncodeLoanMessage(wire::Outcome{.id = id, .log_time_ms = lifted_ms});
  group.Apply(kv::EntryKind::kOwnSlots,
              kv::EncodeOwnSlots({.slots = {7}, .epoch = 1, .assignment = 1}));
  for (const wire::LoanOp& op :
       {wire::LoanOp{.kind = wire::LoanKind::kLend, .id = id, .slots = {7}},
        wire::LoanOp{.kind = wire::LoanKind::kReturn, .id = id, .outcome = outcome}}) {
    group.RunInternal({wire::kLoanCommand, wire::EncodeLoanMessage(op)});
  }
  ASSERT_TRUE(group.state().Commit().ok());
  EXPECT_EQ(proposer.NowMs(), lifted_ms);
  loop.RunFor(std::chrono::milliseconds(100));
  EXPECT_GE(proposer.NowMs(), lifted_ms + 99);
}

TEST(ProposerTest, GetsTicksWhileLogTimeIsAheadAndOneWhenThatEnds) {
  testing::SimLoop loop(1);
  testing::FakeClock clock(loop, 1'000'000);
  RecordingNode node;
  Proposer proposer(clock);
  proposer.SetNode(&node, nullptr);
  proposer.SetVoters({1});
  proposer.StartLeading(3, clock.WallMillis() + 600'000);
  obs::Registry metrics;
  LogTimeWatch watch(proposer, obs::NullLogger(), metrics);
  const auto ticks_of_three_seconds = [&] {
    node.terms.clear();
    for (int i = 0; i < 3; ++i) {
      loop.RunFor(std::chrono::seconds(1));
      watch.Look();
    }
    return node.terms.size();
  };
  EXPECT_EQ(ticks_of_three_seconds(), 3u);
  clock.JumpWall(600'000);
  EXPECT_EQ(ticks_of_three_seconds(), 1u);
}

class HoldTest : public ::testing::Test {
 protected:
  HoldTest() {
    proposer_.SetNode(&node_, nullptr);
    proposer_.SetVoters({1});
    proposer_.StartLeading(3, 7);
  }
  static void Ignore(const absl::StatusOr<Payload>&) {}
  void Propose(std::string_view body = {}) {
    proposer_.Propose(kv::EntryKind::kBatch, body, Ignore);
  }

  SystemClock clock_;
  RecordingNode node_;
  bool below_floor_ = false;
  Proposer proposer_{clock_, [this] { return below_floor_; }};
};

TEST_F(HoldTest, BelowTheFloorALeaderProposesOnlyARaise) {
  below_floor_ = true;
  absl::Status refusal;
  proposer_.Propose(kv::EntryKind::kBatch, {},
                    [&](const auto& result) { refusal = result.status(); });
  EXPECT_TRUE(absl::IsUnavailable(refusal));
  EXPECT_TRUE(absl::IsUnavailable(proposer_.Hold(Ignore).status()));
  proposer_.Propose(kv::EntryKind::kRaiseLevel, {}, Ignore);
  EXPECT_THAT(node_.terms, ElementsAre(3));
  below_floor_ = false;
  Propose();
  EXPECT_THAT(node_.terms, ElementsAre(3, 3));
}

TEST_F(HoldTest, NothingFollowsTheTickUntilTheRelease) {
  const uint64_t hold = proposer_.Hold(Ignore).value();
  Propose();
  Propose();
  EXPECT_TRUE(absl::IsUnavailable(proposer_.Hold(Ignore).status()));
  EXPECT_FALSE(proposer_.Release(hold + 1));
  EXPECT_THAT(node_.terms, ElementsAre(3));
  EXPECT_TRUE(proposer_.Release(hold));
  EXPECT_THAT(node_.terms, ElementsAre(3, 3, 3));
  EXPECT_FALSE(proposer_.Release(hold));
}

TEST_F(HoldTest, EndsWithTheLeadershipAndKeepsTheTermOfWhatQueued) {
  const uint64_t hold = proposer_.Hold(Ignore).value();
  Propose();
  proposer_.StopLeading();
  EXPECT_TRUE(absl::IsUnavailable(proposer_.Hold(Ignore).status()));
  proposer_.StartLeading(5, 7);
  EXPECT_FALSE(proposer_.Release(hold));
  EXPECT_THAT(node_.terms, ElementsAre(3, 3));
}

TEST_F(HoldTest, EndsWhenTooMuchHasQueued) {
  const uint64_t hold = proposer_.Hold(Ignore).value();
  Propose(std::string(17 << 20, 'x'));
  EXPECT_THAT(node_.terms, ElementsAre(3, 3));
  EXPECT_FALSE(proposer_.Release(hold));
}

}  // namespace
}  // namespace kdb::server

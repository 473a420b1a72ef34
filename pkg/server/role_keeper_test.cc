#include "pkg/server/role_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "pkg/kv/loans/ledger.h"
#include "pkg/pubsub/awaited_names.h"
#include "pkg/server/group_mark.h"
#include "pkg/storage/overlay.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/manual.h"

namespace kdb::server {
namespace {

constexpr kv::Role kDrainsFor5{5, kv::Role::Phase::kDraining};
constexpr kv::Role kClosedFor5{5, kv::Role::Phase::kClosed};

class RoleKeeperTest : public ::testing::Test {
 protected:
  void Publish(uint64_t version, uint64_t demotion, uint64_t reopened = 0) {
    catalog::Catalog catalog;
    catalog.set_version(version);
    if (demotion != 0) catalog.mutable_demotion()->set_index(demotion);
    catalog.set_reopened(reopened);
    keeper_.Follow(catalog);
  }
  // Ends the newest proposal, and lets the keeper look.
  void Answer(bool applied) {
    if (applied) group_.role = proposed_.back();
    std::exchange(done_, nullptr)(applied);
    keeper_.Look();
  }
  void Pass(Clock::Duration time) {
    clock_.now += time;
    keeper_.Look();
  }

  testing::ManualClock clock_;
  RoleKeeper::Group group_{.leads_in = 1};
  std::vector<kv::Role> proposed_;
  std::function<void(bool)> done_;
  RoleKeeper keeper_{{clock_, obs::NullLogger(), [this] { return group_; },
                      [this](const kv::Role& role, std::function<void(bool)> done) {
                        proposed_.push_back(role);
                        done_ = std::move(done);
                      }}};
};

TEST_F(RoleKeeperTest, DrainsAtOnceAndClosesLater) {
  Publish(5, 5);
  Pass(RoleKeeper::kDrainFor);  // the wait begins only once the entry is applied
  Answer(true);
  Pass(RoleKeeper::kDrainFor / 2);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kDrainsFor5));
  Pass(RoleKeeper::kDrainFor / 2);
  Answer(true);
  Pass(RoleKeeper::kDrainFor);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kDrainsFor5, kClosedFor5));
}

TEST_F(RoleKeeperTest, DrainsUntilNoProxyMayPutBack) {
  pubsub::AwaitedNames names;
  const std::string signal(pubsub::kPutBacksSignal);
  names.Set(&names, signal, true);
  names.Set(this, signal, true);
  EXPECT_TRUE(names.empty());  // so that no op is examined for it
  auto pass = [&] {
    group_.expects_put_backs = names.ExpectsPutBacks();
    Pass(RoleKeeper::kDrainFor);
  };
  group_.role = kDrainsFor5;
  Publish(5, 5);
  pass();
  names.Set(&names, signal, false);
  pass();
  EXPECT_THAT(proposed_, ::testing::IsEmpty());
  names.Drop(this);
  pass();
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kClosedFor5));
}

TEST_F(RoleKeeperTest, AStalledProxyDelaysTheClosingOnlyForAWhile) {
  group_.role = kDrainsFor5;
  group_.expects_put_backs = true;
  Publish(5, 5);
  Pass(RoleKeeper::kLongestDrain);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kClosedFor5));
}

TEST_F(RoleKeeperTest, ADrainEndsEvenIfTheCatalogLacksItsDemotion) {
  group_.role = kDrainsFor5;
  Publish(4, 0);
  Pass(RoleKeeper::kDrainFor);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kClosedFor5));
}

TEST_F(RoleKeeperTest, RepeatsAProposalThatHasFailed) {
  Publish(5, 5);
  Answer(false);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kDrainsFor5, kDrainsFor5));
}

TEST_F(RoleKeeperTest, ANewTermStartsTheWaitAgain) {
  group_.role = kDrainsFor5;
  Publish(5, 5);
  group_.leads_in = 3;
  Pass(RoleKeeper::kDrainFor);
  EXPECT_THAT(proposed_, ::testing::IsEmpty());
  Pass(RoleKeeper::kDrainFor);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kClosedFor5));
}

TEST_F(RoleKeeperTest, WaitsForLeadership) {
  group_ = {.leads_in = 0};
  Publish(5, 5);
  keeper_.Look();
  EXPECT_THAT(proposed_, ::testing::IsEmpty());
  group_.leads_in = 1;
  keeper_.Look();
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kDrainsFor5));
}

TEST_F(RoleKeeperTest, OnlyANewerUndoReopens) {
  group_.role = kClosedFor5;
  Publish(100, 0);
  Publish(101, 0, /*reopened=*/4);
  EXPECT_THAT(proposed_, ::testing::IsEmpty());
  Publish(102, 0, /*reopened=*/102);
  Answer(true);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(kv::Role{102, kv::Role::Phase::kOpen}));
}

TEST_F(RoleKeeperTest, AnOpenGroupLogsNoUndoAndNoOldDemotion) {
  Publish(7, 0, /*reopened=*/7);
  Publish(5, 5);
  group_.role = {9, kv::Role::Phase::kOpen};
  Publish(8, 8, /*reopened=*/7);
  EXPECT_THAT(proposed_, ::testing::IsEmpty());
}

TEST(GroupMarkTest, AGroupCountsAsClosedOnceItsLoansHaveEnded) {
  const auto engine = storage::NewMemoryEngine();
  storage::Overlay state(*engine);
  auto closed_for = [&state] { return ReadGroupMark(1, state).value().closed_for(); };
  state.Put(kv::RoleKey(), kv::EncodeRole(kDrainsFor5));
  EXPECT_EQ(closed_for(), 0);
  state.Put(kv::RoleKey(), kv::EncodeRole(kClosedFor5));
  EXPECT_EQ(closed_for(), 5);

  kv::Ledger ledger;
  const wire::LoanId id{2, 1000, 0, 1};
  auto store = [&] {
    const auto batch = engine->NewBatch();
    ledger.WriteChanged(*batch);
    ASSERT_TRUE(engine->Write(*batch).ok());
  };
  ledger.Lend(id, exec::SlotSet().set(3), 0, state);
  store();
  EXPECT_EQ(closed_for(), 0);
  ledger.EndLoan(id, state);
  store();
  EXPECT_EQ(closed_for(), 5);
}

}  // namespace
}  // namespace kdb::server

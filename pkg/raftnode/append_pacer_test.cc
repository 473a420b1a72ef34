#include "pkg/raftnode/append_pacer.h"

#include <gtest/gtest.h>

namespace kdb::raftnode {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

class AppendPacerTest : public ::testing::Test {
 protected:
  raft::Asked Propose() {
    const raft::Asked asked = pacer_.Ask(now_);
    pacer_.Proposed(now_, ++last_);
    return asked;
  }
  // Writes one after the other. Returns how many of them went to all followers.
  int Write(int count, Clock::Duration commit) {
    int to_all = 0;
    for (int i = 0; i < count; ++i) {
      const bool asked_all = Propose() == raft::Asked::kAll;
      now_ += commit;
      to_all += pacer_.Check(now_) || asked_all ? 1 : 0;
      pacer_.Committed(now_, last_);
    }
    return to_all;
  }
  void ProposeToQuorum(Clock::Duration commit) {
    while (Propose() == raft::Asked::kAll) pacer_.Committed(now_ += commit, last_);
  }

  AppendPacer pacer_;
  Clock::Duration now_{0};
  raft::Index last_ = 0;
};

TEST_F(AppendPacerTest, QuickWritesGoToAllEveryTenMilliseconds) {
  EXPECT_EQ(Write(200, microseconds(500)), 10);
}

TEST_F(AppendPacerTest, SlowCommitsThatAreUsualAreNotLate) {
  Write(100, milliseconds(6));
  EXPECT_EQ(Write(100, milliseconds(6)), 10);
}

TEST_F(AppendPacerTest, AWriteAfterAPauseGoesToAll) {
  Write(100, milliseconds(8));
  ProposeToQuorum(milliseconds(8));
  pacer_.Committed(now_ + milliseconds(8), last_);
  now_ += milliseconds(32);
  EXPECT_EQ(Propose(), raft::Asked::kAll);
}

TEST_F(AppendPacerTest, ALateCommitAsksAllOnce) {
  Write(100, microseconds(500));
  ProposeToQuorum(microseconds(500));
  EXPECT_EQ(pacer_.UntilCheck(now_), AppendPacer::kLate);
  EXPECT_FALSE(pacer_.Check(now_ + AppendPacer::kLate - microseconds(1)));
  now_ += AppendPacer::kLate;
  EXPECT_TRUE(pacer_.Check(now_));
  EXPECT_FALSE(pacer_.Check(now_));
  EXPECT_EQ(Propose(), raft::Asked::kAll);
  EXPECT_EQ(Propose(), raft::Asked::kAll);  // the oldest is still late
}

TEST_F(AppendPacerTest, StalledCommitsDoNotStretchTheWaitWithoutBound) {
  Write(200, std::chrono::seconds(1));
  Propose();
  EXPECT_LE(pacer_.UntilCheck(now_), 3 * AppendPacer::kSlowestCommit);
}

TEST_F(AppendPacerTest, EntriesThatAnotherLeaderReplacedAreNotLate) {
  last_ = 100;
  Propose();
  now_ += std::chrono::seconds(1);
  last_ = 50;
  EXPECT_EQ(Propose(), raft::Asked::kAll);
  EXPECT_EQ(Propose(), raft::Asked::kQuorum);
}

}  // namespace
}  // namespace kdb::raftnode

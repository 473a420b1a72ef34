#include "pkg/raftnode/progress_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::raftnode {
namespace {

class ProgressWatchTest : public ::testing::Test {
 protected:
  ProgressWatchTest() {
    status_.id = 1;
    status_.leader = 2;
    status_.commit = status_.applied = status_.leader_commit = 5;
  }
  std::string After(int seconds) {
    std::string why;
    for (int tick = 0; tick < 20 * seconds; ++tick) why = watch_.Tick(status_);
    return why;
  }

  ProgressWatch watch_{std::chrono::milliseconds(50), 10};
  raft::RaftStatus status_;
};

TEST_F(ProgressWatchTest, IdleTimeDoesNotCount) {
  EXPECT_EQ(After(100), "");
  status_.leader_commit = 6;
  EXPECT_EQ(After(5), "");
  EXPECT_THAT(After(1), ::testing::HasSubstr("gets no entries after 5"));
}

TEST_F(ProgressWatchTest, AnyStepIsProgress) {
  status_.leader_commit = 1000;
  EXPECT_NE(After(6), "");
  for (int step = 0; step < 5; ++step) {
    status_.applied = ++status_.commit;
    EXPECT_EQ(After(4), "");
  }
}

TEST_F(ProgressWatchTest, AMemberWithoutALeaderIsNotToBlame) {
  status_.leader_commit = 1000;
  status_.leader = raft::kNoNode;
  EXPECT_EQ(After(100), "");
}

TEST_F(ProgressWatchTest, AStateMachineGetsAMinute) {
  status_.commit = status_.leader_commit = 6;
  EXPECT_EQ(After(60), "");
  EXPECT_THAT(After(1), ::testing::HasSubstr("applied no entry after 5"));
}

}  // namespace
}  // namespace kdb::raftnode

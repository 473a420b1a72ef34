#include "pkg/member/level_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::member {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class HandClock final : public Clock {
 public:
  Duration Monotonic() const override { return now; }
  int64_t WallMillis() const override { return 0; }
  Duration now{0};
};

catalog::BirthCertificate Founders() {
  catalog::BirthCertificate birth;
  birth.set_gid(7);
  for (uint64_t id : {1, 2, 3}) {
    catalog::Member& member = *birth.add_members();
    member.set_id(id);
    member.set_uuid("u" + std::to_string(id));
    member.set_address("h" + std::to_string(id));
  }
  return birth;
}

// Member 1 knows level 2; the group is at level 0.
class LevelWatchTest : public ::testing::Test {
 protected:
  explicit LevelWatchTest(uint32_t ceiling = UINT32_MAX, uint32_t floor = 0)
      : ceiling_(ceiling), floor_(floor) {}

  void Say(raft::NodeId id, uint32_t level) {
    const std::string n = std::to_string(id);
    const absl::Status admitted = group_.Admit({.id = id, .uuid = "u" + n, .address = "h" + n});
    EXPECT_TRUE(admitted.ok()) << admitted;
    group_.NoteLevel(id, level);
  }
  void Lead() { levels_.StartLeading(); }
  void Answer(bool in_force) { std::exchange(done_, nullptr)(in_force); }
  void Use(int n) {
    levels_.RunBehindRaise([this, n] { used_.push_back(n); });
  }

  const uint32_t ceiling_, floor_;
  HandClock clock_;
  GroupView group_{Founders(), 1, obs::NullLogger()};
  uint32_t applied_ = 0;
  std::vector<uint32_t> proposed_;
  std::function<void(bool)> done_;
  std::vector<int> used_;
  LevelWatch levels_{{.group = group_,
                      .clock = clock_,
                      .logger = obs::NullLogger(),
                      .known = 2,
                      .floor = floor_,
                      .ceiling = ceiling_,
                      .applied = [this] { return applied_; },
                      .propose =
                          [this](uint32_t level, std::function<void(bool)> done) {
                            proposed_.push_back(level);
                            done_ = std::move(done);
                          }}};
};

TEST_F(LevelWatchTest, TheLeaderRaisesWhatAllKnow) {
  Say(2, 3);
  Say(3, 1);
  levels_.Look();
  EXPECT_THAT(proposed_, IsEmpty());
  Lead();
  levels_.Look();
  levels_.Look();  // it is under way
  EXPECT_THAT(proposed_, ElementsAre(1));
  Answer(true);
  EXPECT_EQ(levels_.level(), 1u) << "the state shows it a little later";
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1));
  Say(3, 3);  // upgraded meanwhile
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1, 2));
}

TEST_F(LevelWatchTest, AMemberThatHasNotConnectedHoldsItBack) {
  Lead();
  Say(2, 2);
  levels_.Look();
  EXPECT_THAT(proposed_, IsEmpty());
  raftnode::Membership without = group_.membership();
  without.members.erase(3);
  group_.SetMembership(without);
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(2));
}

TEST_F(LevelWatchTest, AfterARefusalItTriesAgain) {
  Say(2, 2);
  Say(3, 2);
  Lead();
  levels_.Look();
  Answer(false);
  EXPECT_EQ(levels_.level(), 0u);
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(2, 2));
}

TEST_F(LevelWatchTest, TheFirstUseOfANewGroupWaitsForTheRaise) {
  Lead();
  Use(1);
  levels_.Look();
  EXPECT_THAT(used_, IsEmpty());
  Say(2, 2);
  Say(3, 2);
  levels_.Look();
  Use(2);
  EXPECT_THAT(used_, IsEmpty());
  Answer(true);
  EXPECT_THAT(used_, ElementsAre(1, 2));
  Use(3);
  EXPECT_THAT(used_, ElementsAre(1, 2, 3));
}

TEST_F(LevelWatchTest, NobodyWaitsInVain) {
  Use(1);  // not the leader
  EXPECT_THAT(used_, ElementsAre(1));
  Lead();
  Use(2);
  clock_.now = LevelWatch::kPatience - milliseconds(1);
  levels_.Look();
  EXPECT_THAT(used_, ElementsAre(1));
  clock_.now = LevelWatch::kPatience;
  levels_.Look();
  EXPECT_THAT(used_, ElementsAre(1, 2));
  Lead();
  Use(3);
  levels_.StopLeading();
  levels_.Look();
  EXPECT_THAT(used_, ElementsAre(1, 2, 3));
  Lead();
  Say(2, 0);  // one of an older release
  Use(4);
  EXPECT_THAT(used_, ElementsAre(1, 2, 3, 4));
}

TEST_F(LevelWatchTest, TheGroupKnowsWhichMemberIsTooOld) {
  Say(2, 1);
  Say(3, 2);
  EXPECT_EQ(group_.CheckSupportsLevel(2), absl::OkStatus());
  applied_ = 2;
  levels_.Look();
  EXPECT_THAT(group_.CheckSupportsLevel(2).ToString(),
              ::testing::HasSubstr("only feature version 1, and group 7 has 2"));
  EXPECT_EQ(group_.CheckSupportsLevel(3), absl::OkStatus());
}

class LevelFloorTest : public LevelWatchTest {
 protected:
  LevelFloorTest() : LevelWatchTest(/*ceiling=*/2, /*floor=*/1) {}
};

TEST_F(LevelFloorTest, OnlyTheRaiseAboveTheFloorWaitsForASilentMember) {
  Say(2, 2);
  levels_.Look();
  EXPECT_THAT(proposed_, IsEmpty());
  Lead();
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1));
  EXPECT_TRUE(levels_.IsBelowFloor());
  Answer(true);
  EXPECT_FALSE(levels_.IsBelowFloor());
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1));
  Say(3, 2);
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1, 2));
}

TEST_F(LevelFloorTest, AFollowerReachesTheFloorByItsState) {
  EXPECT_TRUE(levels_.IsBelowFloor());
  applied_ = 1;
  EXPECT_FALSE(levels_.IsBelowFloor());
}

class LevelCeilingTest : public LevelWatchTest {
 protected:
  LevelCeilingTest() : LevelWatchTest(1) {}
};

TEST_F(LevelCeilingTest, TheLevelStopsAtTheCeilingUntilThatIsLifted) {
  Say(2, 2);
  Say(3, 2);
  Lead();
  levels_.Look();
  Answer(true);
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1));
  Use(1);
  EXPECT_THAT(used_, ElementsAre(1)) << "no raise is near";
  levels_.SetCeiling(2);
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(1, 2));
}

TEST_F(LevelCeilingTest, AStaleCatalogDoesNotLowerTheCeiling) {
  Say(2, 2);
  Say(3, 2);
  Lead();
  levels_.RaiseCeiling(2);
  levels_.RaiseCeiling(1);
  levels_.Look();
  EXPECT_THAT(proposed_, ElementsAre(2));
}

TEST_F(LevelCeilingTest, TheFirstUseWaitsForACeilingThatRisesDuringARaise) {
  Say(2, 2);
  Say(3, 2);
  Lead();
  levels_.Look();
  levels_.SetCeiling(2);
  Use(1);
  Answer(true);
  levels_.Look();
  EXPECT_THAT(used_, IsEmpty());
  Answer(true);
  EXPECT_THAT(used_, ElementsAre(1));
}

TEST_F(LevelCeilingTest, AnOldMemberHoldsTheLevelBackBelowTheCeiling) {
  applied_ = 1;
  Say(2, 2);
  Say(3, 1);
  Lead();
  levels_.SetCeiling(2);
  levels_.Look();
  EXPECT_THAT(proposed_, IsEmpty());
}

}  // namespace
}  // namespace kdb::member

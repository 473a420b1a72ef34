#include "pkg/member/run_check.h"

#include <gtest/gtest.h>

namespace kdb::member {
namespace {

// Member 1 judges hellos of member 2.
class RunCheckTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kNoRun = 0, kOriginal = 11, kOther = 12;

  RunCheckTest() {
    hello_.set_gid(7);
    hello_.set_from_id(2);
    hello_.set_from_uuid("u2");
    hello_.set_from_address("h2");
  }
  static catalog::BirthCertificate TwoMembers() {
    catalog::BirthCertificate birth;
    for (const raft::NodeId id : {1, 2}) {
      catalog::Member& member = *birth.add_members();
      member.set_id(id);
      member.set_uuid(id == 1 ? "u1" : "u2");
      member.set_address(id == 1 ? "h1" : "h2");
    }
    return birth;
  }
  void Answer(uint64_t run, const std::string& address = "h2") {
    runs_.NoteAnswer({hello_.from_id(), hello_.from_uuid(), address}, run);
  }
  std::string Judge(uint64_t run, uint32_t level = 16) {
    hello_.set_run(run);
    hello_.set_apply_level(level);
    const absl::StatusOr<bool> is_member = runs_.Admit(hello_, group_);
    if (!is_member.ok()) return "refused";
    return *is_member ? "member" : "put off";
  }

  GroupView group_{TwoMembers(), 1, obs::NullLogger()};
  RunCheck runs_;
  raftpb::Hello hello_;
};

TEST_F(RunCheckTest, ACopyIsNoMember) {
  EXPECT_EQ(Judge(kOther), "put off");
  Answer(kOriginal);
  EXPECT_EQ(Judge(kOther), "put off");
  EXPECT_EQ(Judge(kOriginal), "member");
}

TEST_F(RunCheckTest, ACopysFeatureVersionIsIgnored) {
  Answer(kOriginal);
  Judge(kOriginal, 16);
  Judge(kOther, 17);
  Judge(kOther, 15);
  EXPECT_EQ(group_.OtherLevels().lowest, 16u);
}

TEST_F(RunCheckTest, ARestartedMemberCountsOnceItHasAnswered) {
  Answer(kOriginal);
  const uint64_t version = runs_.version();
  Answer(kOriginal);
  EXPECT_EQ(runs_.version(), version);
  Answer(kOther);
  EXPECT_GT(runs_.version(), version);
  EXPECT_EQ(Judge(kOther), "member");
  EXPECT_EQ(Judge(kOriginal), "put off");
}

TEST_F(RunCheckTest, TheNewestMembershipSaysWhereAMemberMustAnswer) {
  Answer(kOriginal);
  hello_.set_from_address("new");
  hello_.set_members_index(9);
  EXPECT_EQ(Judge(kOther), "put off");
  hello_.set_from_address("h2");
  hello_.set_members_index(5);
  EXPECT_EQ(Judge(kOriginal), "put off");
  Answer(kOther, "new");
  EXPECT_EQ(Judge(kOther), "member");
}

TEST_F(RunCheckTest, ANewcomerMustAnswerToo) {
  hello_.set_from_id(3);
  hello_.set_from_address("h3");
  EXPECT_EQ(Judge(kOriginal), "put off");
  Answer(kOriginal, "h3");
  EXPECT_EQ(Judge(kOriginal), "member");
}

TEST_F(RunCheckTest, AHelloWithoutARunIsNeverTheMember) {
  EXPECT_EQ(Judge(kNoRun), "put off");
  Answer(kOriginal);
  EXPECT_EQ(Judge(kNoRun), "put off");
}

}  // namespace
}  // namespace kdb::member

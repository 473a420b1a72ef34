#include "pkg/rescue/survivors.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::rescue {
namespace {

Answer MemberAt(uint64_t id, uint64_t term, uint64_t index, const std::vector<uint64_t>& voters) {
  Answer answer{"h:" + std::to_string(id), {}};
  answer.state.set_uuid("u" + std::to_string(id));
  answer.state.set_cluster_id("c");
  answer.state.set_gid(2);
  answer.state.set_member_id(id);
  answer.state.set_running(true);
  answer.state.set_last_term(term);
  answer.state.set_last_index(index);
  answer.state.mutable_voters()->Assign(voters.begin(), voters.end());
  return answer;
}

bool IsLost(const std::vector<Answer>& answers) {
  return CheckMajorityIsLost(2, SurvivorsOf("c", 2, answers)).ok();
}

TEST(SurvivorsTest, OnlyVotersWithTheirOwnDataMakeAMajority) {
  const Answer first = MemberAt(1, 1, 5, {1, 2, 3});
  Answer second = MemberAt(2, 1, 5, {1, 2, 3});
  EXPECT_TRUE(IsLost({}));
  EXPECT_TRUE(IsLost({first, first}));
  EXPECT_TRUE(IsLost({first, MemberAt(4, 1, 5, {1, 2, 3})}));
  EXPECT_FALSE(IsLost({first, second}));
  second.state.set_quarantined(true);
  EXPECT_TRUE(IsLost({first, second}));
  second.state.set_quarantined(false);
  second.state.set_cluster_id("other");
  EXPECT_TRUE(IsLost({first, second}));
}

TEST(SurvivorsTest, TheNewestLogSaysWhoVotes) {
  EXPECT_TRUE(IsLost({MemberAt(1, 1, 5, {1, 2, 3}), MemberAt(2, 1, 9, {1, 2, 3, 4, 5})}));
}

TEST(SurvivorsTest, AJointConfigurationNeedsBothMajorities) {
  std::vector answers{MemberAt(3, 1, 9, {2, 3, 4}), MemberAt(4, 1, 5, {2, 3, 4})};
  EXPECT_FALSE(IsLost(answers));
  for (const uint64_t id : {1, 2, 3}) answers[0].state.add_outgoing_voters(id);
  EXPECT_TRUE(IsLost(answers));
}

TEST(SurvivorsTest, AMemberThatLeadsOrStartsPutsTheVerdictOff) {
  Answer member = MemberAt(1, 1, 5, {1, 2, 3});
  member.state.set_leads(true);
  EXPECT_FALSE(IsLost({member}));
  member.state.set_leads(false);
  member.state.set_running(false);
  EXPECT_FALSE(IsLost({member}));
}

TEST(SurvivorsTest, AHigherTermBeatsALongerLogAndGetsTheLatestTime) {
  std::vector answers{MemberAt(1, 3, 90, {1, 2, 3}), MemberAt(4, 4, 70, {1, 2, 3})};
  answers[0].state.set_whole_until_ms(9000);
  answers[1].state.set_whole_until_ms(8000);
  const catalog::Copy best = BestCopy(answers, {});
  EXPECT_EQ(best.member().id(), 4);
  EXPECT_EQ(best.member().role(), catalog::Member::LEARNER);
  EXPECT_EQ(best.time_ms(), 9000 - kClockMarginMs);
}

TEST(SurvivorsTest, TheStoreWinsOnlyIfItIsNewer) {
  catalog::Copy stored;
  stored.set_kind(catalog::Copy::STORE);
  stored.set_term(1);
  stored.set_index(5);
  EXPECT_EQ(BestCopy(std::vector{MemberAt(1, 1, 5, {})}, stored).kind(), catalog::Copy::MEMBER);
  EXPECT_EQ(BestCopy(std::vector{MemberAt(1, 1, 4, {})}, stored).kind(), catalog::Copy::STORE);
  EXPECT_EQ(BestCopy(std::vector{MemberAt(1, 0, 0, {})}, {}).kind(), catalog::Copy::NONE);
}

}  // namespace
}  // namespace kdb::rescue

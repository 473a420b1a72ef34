#include "pkg/ctl/comparison.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace kdb::ctl {
namespace {

class ComparisonTest : public ::testing::Test {
 protected:
  using State = MemberHash::State;
  static constexpr uint64_t kAfter = 40;

  ComparisonTest() {
    memberpb::ListMembersReply list;
    list.set_gid(1);
    list.set_leader(2);
    for (uint64_t id = 1; id <= 3; ++id) {
      catalog::Member* member = list.add_members()->mutable_member();
      member->set_id(id);
      member->set_address(fmt::format("kv{}:1", id));
    }
    group_ = Comparison::Of(list);
  }

  static shardpb::GetHashReportReply Hashed(uint64_t id, std::optional<uint64_t> hash,
                                            uint64_t index = 42) {
    shardpb::GetHashReportReply reply;
    reply.set_member_id(id);
    reply.set_applied(index);
    reply.set_index(index);
    reply.set_done(hash.has_value());
    reply.set_hash(hash.value_or(0));
    return reply;
  }
  absl::Status Outcome() const { return OutcomeOf({group_}); }
  std::string Text() const { return FormatComparisons({group_}, Output::kText); }

  Comparison group_;
};

TEST_F(ComparisonTest, EqualHashesAreASuccess) {
  group_.Merge({Hashed(1, 7), Hashed(2, 7), Hashed(3, 7)}, kAfter);
  EXPECT_TRUE(Outcome().ok());
  EXPECT_THAT(Text(), ::testing::StartsWith("group 1 at log entry 42: equal\n"));
}

TEST_F(ComparisonTest, NamesWhoDiffersFromTheLeader) {
  group_.Merge({Hashed(1, 7), Hashed(2, 7), Hashed(3, 0xab)}, kAfter);
  EXPECT_TRUE(absl::IsDataLoss(Outcome()));
  EXPECT_EQ(Text(),
            "group 1 at log entry 42: different\n"
            "  ID  ADDRESS                 HASH              STATE\n"
            "  1   kv1:1                   0000000000000007  same as the leader\n"
            "  2   kv2:1                   0000000000000007  leader\n"
            "  3   kv3:1                   00000000000000ab  DIFFERS from the leader\n");
  const auto json = nlohmann::json::parse(FormatComparisons({group_}, Output::kJson)).at(0);
  EXPECT_EQ(json["result"], "different");
  EXPECT_EQ(json["members"][1]["leader"], true);
  EXPECT_EQ(json["members"][2]["hash"], "00000000000000ab");
  EXPECT_EQ(json["members"][2]["differs_from_leader"], true);
}

TEST_F(ComparisonTest, AMemberWithoutAHashIsNoSuccess) {
  shardpb::GetHashReportReply full = Hashed(3, std::nullopt);
  full.set_failure("its disk is filling up");
  group_.Merge({absl::UnavailableError("no connection"), Hashed(2, 7), full}, kAfter);
  EXPECT_TRUE(absl::IsUnavailable(Outcome()));
  EXPECT_THAT(Text(), ::testing::HasSubstr("no hash: no connection"));
  EXPECT_THAT(Text(), ::testing::HasSubstr("no hash: its disk is filling up"));
}

TEST_F(ComparisonTest, AGroupThatCouldNotBeginIsNoSuccess) {
  group_ = {.gid = 1, .trouble = "no leader"};
  EXPECT_TRUE(absl::IsUnavailable(Outcome()));
  EXPECT_EQ(Text(), "group 1: not compared: no leader\n");
}

TEST_F(ComparisonTest, OnlyHashesOfTheNewestEntryAreCompared) {
  group_.Merge({Hashed(1, 1, kAfter), Hashed(2, 1, kAfter), Hashed(3, 1, kAfter)}, kAfter);
  EXPECT_FALSE(group_.Complete());
  group_.Merge({Hashed(1, 1, kAfter), Hashed(2, 7), Hashed(3, std::nullopt)}, kAfter);
  EXPECT_EQ(group_.members[0].state, State::kBehind);
  EXPECT_EQ(group_.members[2].state, State::kHashing);
  group_.Merge({Hashed(1, 7), Hashed(2, std::nullopt, 50), Hashed(3, 8, 50)}, kAfter);
  EXPECT_FALSE(group_.Differs());
  group_.Merge({Hashed(1, 8, 50), Hashed(2, 8, 50), absl::UnavailableError("down")}, kAfter);
  EXPECT_TRUE(Outcome().ok()) << "a hash that was given stays";
}

TEST_F(ComparisonTest, AnotherMemberAtTheAddressDoesNotCount) {
  group_.Merge({Hashed(1, 7), Hashed(2, 7), Hashed(4, 7)}, kAfter);
  EXPECT_FALSE(group_.Complete());
}

}  // namespace
}  // namespace kdb::ctl

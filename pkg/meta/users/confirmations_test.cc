#include "pkg/meta/users/confirmations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/fake_clock.h"

namespace kdb::meta {
namespace {

class UserConfirmationsTest : public ::testing::Test {
 protected:
  bool Confirm(uint64_t stream, const std::string& proxy, uint64_t version) {
    metapb::ConfirmUsersRequest request;
    request.set_proxy(proxy);
    request.set_address(proxy + ":6379");
    request.set_catalog_version(version);
    return confirmations_.Record(stream, request);
  }
  void Report(uint64_t gid, uint64_t term, const std::vector<std::string>& proxies) {
    metapb::ReportRequest report;
    report.set_gid(gid);
    report.set_term(term);
    for (const std::string& proxy : proxies) (*report.mutable_proxies())[proxy] = proxy + ":6379";
    confirmations_.Record(report);
  }
  metapb::UsersReply Filled() {
    metapb::UsersReply reply;
    confirmations_.Fill(reply);
    return reply;
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  UserConfirmations confirmations_{clock_};
  const uint64_t first_ = confirmations_.OpenStream();
  const uint64_t second_ = confirmations_.OpenStream();
};

TEST_F(UserConfirmationsTest, ARevocationIsUnconfirmedUntilEachProxyHasItOrStops) {
  Confirm(first_, "a", 5);
  Confirm(second_, "b", 5);
  confirmations_.NoteChange("revoked", 6);
  EXPECT_TRUE(Confirm(first_, "a", 6));
  EXPECT_FALSE(Confirm(first_, "a", 6));
  EXPECT_THAT(Filled().unconfirmed(), ::testing::ElementsAre("revoked"));
  EXPECT_THAT(Filled().late_proxies(), ::testing::ElementsAre("b:6379"));
  EXPECT_EQ(confirmations_.LastHeardBelow(6), clock_.Now());
  confirmations_.CloseStream(second_);
  EXPECT_EQ(Filled().unconfirmed_size(), 0);
  EXPECT_EQ(confirmations_.LastHeardBelow(6), std::nullopt);
}

TEST_F(UserConfirmationsTest, OnlyTheNewestStreamOfAProxyCounts) {
  Confirm(first_, "a", 5);
  Confirm(second_, "a", 6);
  Confirm(first_, "a", 5);
  EXPECT_FALSE(confirmations_.LastHeardBelow(6).has_value());
  confirmations_.CloseStream(first_);
  EXPECT_TRUE(confirmations_.LastHeardBelow(7).has_value());
}

TEST_F(UserConfirmationsTest, AProxyWithoutAStreamServesUntilNoGroupNamesIt) {
  Confirm(first_, "a", 5);
  Report(1, 1, {"a"});
  Report(2, 1, {"a"});
  confirmations_.CloseStream(first_);
  confirmations_.NoteChange("confirmed", 5);
  confirmations_.NoteChange("revoked", 6);
  Report(1, 1, {});
  EXPECT_THAT(Filled().unconfirmed(), ::testing::ElementsAre("revoked"));
  Report(2, 1, {});
  EXPECT_EQ(Filled().unconfirmed_size(), 0);
}

TEST_F(UserConfirmationsTest, ANewLeaderLearnsOfAProxyFromTheNewestLeaderOfAGroup) {
  Report(1, 2, {"a"});
  const SteadyTime first_named = clock_.Now();
  loop_.RunFor(std::chrono::seconds(1));
  Report(1, 2, {"a"});
  Report(1, 1, {"b"});
  confirmations_.NoteChange("revoked", 6);
  EXPECT_THAT(Filled().late_proxies(), ::testing::ElementsAre("a:6379"));
  EXPECT_EQ(confirmations_.LastHeardBelow(6), first_named);
  EXPECT_TRUE(Confirm(first_, "a", 6));
  EXPECT_EQ(Filled().unconfirmed_size(), 0);
}

TEST_F(UserConfirmationsTest, ASilentProxyServesOnlyWhileAGroupKeepsNamingIt) {
  Confirm(first_, "stalled", 5);
  Confirm(second_, "dead", 5);
  Report(1, 1, {"stalled", "dead"});
  confirmations_.NoteChange("revoked", 6);
  loop_.RunFor(UserConfirmations::kFresh);
  Report(2, 1, {"stalled"});
  EXPECT_EQ(Filled().late_proxies_size(), 2);
  loop_.RunFor(std::chrono::seconds(1));
  EXPECT_THAT(Filled().late_proxies(), ::testing::ElementsAre("stalled:6379"));
}

TEST_F(UserConfirmationsTest, AChangeIsARevocationUnlessItIsKnownAsAGrant) {
  Confirm(first_, "a", 5);
  confirmations_.NoteGrant("granted", 6);
  confirmations_.NoteChange("granted", 6);
  confirmations_.NoteGrant("changed", 7);
  confirmations_.NoteChange("changed", 8);
  EXPECT_THAT(Filled().unconfirmed(), ::testing::ElementsAre("changed"));
}

TEST_F(UserConfirmationsTest, ItKeepsTheNewestRevocations) {
  Confirm(first_, "a", 1);
  for (uint64_t i = 0; i <= UserConfirmations::kMaxUsers; ++i) {
    confirmations_.NoteChange(std::to_string(i), 2 + i);
  }
  const metapb::UsersReply reply = Filled();
  EXPECT_EQ(static_cast<size_t>(reply.unconfirmed_size()), UserConfirmations::kMaxUsers);
  EXPECT_THAT(reply.unconfirmed(), ::testing::Not(::testing::Contains("0")));
}

}  // namespace
}  // namespace kdb::meta

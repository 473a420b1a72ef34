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
  confirmations_.NoteRevocation("revoked", 6);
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

TEST_F(UserConfirmationsTest, ItKeepsTheNewestRevocations) {
  Confirm(first_, "a", 1);
  for (uint64_t i = 0; i <= UserConfirmations::kMaxRevocations; ++i) {
    confirmations_.NoteRevocation(std::to_string(i), 2 + i);
  }
  const metapb::UsersReply reply = Filled();
  EXPECT_EQ(static_cast<size_t>(reply.unconfirmed_size()), UserConfirmations::kMaxRevocations);
  EXPECT_THAT(reply.unconfirmed(), ::testing::Not(::testing::Contains("0")));
}

}  // namespace
}  // namespace kdb::meta

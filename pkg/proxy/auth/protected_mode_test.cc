// e2e/features/doors_test.py tries both ports from another address.
#include "pkg/proxy/auth/protected_mode.h"

#include <gtest/gtest.h>

#include "pkg/testing/tls/test_authority.h"

namespace kdb::proxy {
namespace {

class ProtectedModeTest : public ::testing::Test {
 protected:
  bool Refuses(std::string_view peer, bool on = true, const tls::Policy& tls = {}) {
    return ProtectedMode(on, users_, tls, clock_, obs::NullLogger()).Refuses(peer);
  }
  void DeclareDefault(const std::string& rules) {
    Users::List list;
    catalog::User& user = *list.Add();
    user.set_name(acl::kDefaultUser);
    user.set_rules(rules);
    user.set_created(1);
    user.set_version(++version_);
    users_.Set(list, version_);
  }

  SystemClock clock_;
  Passwords passwords_{"", obs::NullLogger()};
  Users users_{passwords_, obs::NullLogger(), [] {}};
  uint64_t version_ = 0;
};

TEST_F(ProtectedModeTest, WithoutAPasswordOnlyLoopbackIsServed) {
  for (const char* peer : {"127.0.0.1:5", "127.0.1.9:5", "[::1]:5"}) {
    EXPECT_FALSE(Refuses(peer)) << peer;
  }
  for (const char* peer : {"10.0.0.1:5", "12.7.0.1:5", "[::12]:5", "[fe80::1]:5", "0.0.0.0:0"}) {
    EXPECT_TRUE(Refuses(peer)) << peer;
    EXPECT_FALSE(Refuses(peer, /*on=*/false)) << peer;
  }
}

TEST_F(ProtectedModeTest, FollowsTheUserDefault) {
  DeclareDefault("on #" + acl::HashPassword("secret") + " ~* +@all");
  EXPECT_FALSE(Refuses("10.0.0.1:5"));
  DeclareDefault("on nopass ~* +@all");
  EXPECT_TRUE(Refuses("10.0.0.1:5"));
  DeclareDefault("off nopass");
  EXPECT_FALSE(Refuses("10.0.0.1:5"));
}

TEST_F(ProtectedModeTest, RequiredCertificatesCountAsALogin) {
  const testing::TestAuthority authority;
  tls::Pem pem = authority.Issue(tls::Role::kProxy);
  const auto mutual = testing::TestAuthority::CredentialsOf(pem, tls::Use::kClients);
  pem.authorities.clear();
  const auto one_sided = testing::TestAuthority::CredentialsOf(pem, tls::Use::kClients);
  EXPECT_FALSE(Refuses("10.0.0.1:5", /*on=*/true, {tls::Mode::kRequire, mutual}));
  EXPECT_TRUE(Refuses("10.0.0.1:5", /*on=*/true, {tls::Mode::kAccept, mutual}));
  EXPECT_TRUE(Refuses("10.0.0.1:5", /*on=*/true, {tls::Mode::kRequire, one_sided}));
}

}  // namespace
}  // namespace kdb::proxy

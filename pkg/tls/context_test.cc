#include "pkg/tls/context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_replace.h"
#include "pkg/testing/tls/test_authority.h"
#include "pkg/testing/tls/test_chain.h"
#include "pkg/tls/chain.h"

namespace kdb::tls {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::TestAuthority;

class ContextTest : public ::testing::Test {
 protected:
  static std::string Refusal(const Pem& pem, const Expectation& expected = {},
                             int64_t now = TestAuthority::Now()) {
    return std::string(Context::Load(pem, expected, now).status().message());
  }

  TestAuthority ca_;
  Pem pem_ = ca_.Issue(Role::kKv);
};

TEST_F(ContextTest, KnowsItsIdentityAndDates) {
  const auto context = TestAuthority::Load(pem_);
  EXPECT_EQ(context->identity().Uri(), "kdb://test/kv");
  EXPECT_EQ(context->own().not_after - context->own().not_before,
            (kCertificateLifetime + kBackdate).count());
  EXPECT_EQ(context->authority_expiry(), context->authorities().front().not_after);
}

TEST_F(ContextTest, ReadsFilesAsPeopleSaveThem) {
  const Pem canonical = pem_;
  const TestAuthority other;
  auto from_windows = [](const std::string& text) {
    return "\xEF\xBB\xBF" + absl::StrReplaceAll(text, {{"\n", "\r\n"}});
  };
  pem_.authorities.pop_back();  // cat joins files without a line break
  const auto context = TestAuthority::Load({"Bag Attributes\n" + from_windows(pem_.certificate),
                                            from_windows(pem_.key),
                                            pem_.authorities + from_windows(other.certificate())});
  EXPECT_EQ(context->pem(),
            (Pem{canonical.certificate, canonical.key, ca_.certificate() + other.certificate()}));
}

TEST_F(ContextTest, NamesTheFileAndTheCause) {
  const Pem other = TestAuthority().Issue(Role::kKv);
  EXPECT_THAT(Refusal({"hello", pem_.key, pem_.authorities}),
              HasSubstr("tls.crt: has no certificate in PEM format"));
  EXPECT_THAT(Refusal({pem_.certificate, pem_.certificate, pem_.authorities}),
              HasSubstr("tls.key: has no intact private key"));
  EXPECT_THAT(Refusal({pem_.certificate, "-----BEGIN ENCRYPTED PRIVATE KEY-----\n", ""}),
              HasSubstr("tls.key: the key is encrypted"));
  EXPECT_THAT(Refusal({pem_.certificate, other.key, pem_.authorities}),
              HasSubstr("tls.key: does not belong"));
  EXPECT_THAT(Refusal({pem_.certificate, pem_.key, other.authorities}),
              HasSubstr("under the CAs in ca.crt: unable to get local issuer"));
  EXPECT_THAT(Refusal({pem_.certificate, pem_.key, ""}), HasSubstr("ca.crt: has no certificate"));
  EXPECT_THAT(
      Refusal({pem_.certificate, pem_.key, pem_.authorities + other.authorities.substr(0, 200)}),
      HasSubstr("ca.crt: certificate 2 is damaged"));
}

TEST_F(ContextTest, RefusesACertificateOutsideItsDates) {
  const CertificateInfo own = TestAuthority::Load(pem_)->own();
  EXPECT_EQ(Refusal(pem_, {}, own.not_after), "tls.crt: expired on " + FormatTime(own.not_after));
  EXPECT_THAT(Refusal(pem_, {}, own.not_before - 1), HasSubstr("is the clock right?"));
}

TEST_F(ContextTest, AnExpiredAuthorityInTheBundleDoesNoHarm) {
  const int64_t long_ago = TestAuthority::Now() - 1'000'000;
  pem_.authorities.insert(0, NewAuthority("old", long_ago, std::chrono::hours(1))->certificate);
  EXPECT_GT(TestAuthority::Load(pem_)->authority_expiry(), TestAuthority::Now());
}

TEST_F(ContextTest, AnIntermediateCanBeTheOnlyAuthority) {
  const testing::TestChain chain;
  const auto context = TestAuthority::Load(chain.Issue(Role::kKv, chain.now + 5000));
  EXPECT_EQ(context->authority_expiry(), chain.now + 5000);
}

TEST_F(ContextTest, ClientsNeedOneValidCopyOfTheIntermediate) {
  const testing::TestChain chain;
  Pem pem = chain.Issue(Role::kProxy, chain.now - 1);
  pem.authorities.clear();
  EXPECT_THAT(Refusal(pem, {.use = Use::kClients}),
              ::testing::ContainsRegex("tls.crt: the intermediate .*CN=middle expired on"));
  pem.certificate += testing::Reissued(chain.middle, chain.root, chain.now + 5000);
  const auto issuers = IssuersOf(*TestAuthority::Load(pem, Use::kClients), chain.now);
  ASSERT_EQ(issuers.size(), 1u);
  EXPECT_EQ(issuers[0].not_after, chain.now + 5000);
}

TEST(RenewalDue, IsThirtyDaysOrAQuarterOfTheLifeBeforeTheEnd) {
  constexpr int64_t kDay = 86400;
  CertificateInfo certificate;
  for (const auto& [life, due] : {std::pair(365, 335), std::pair(44, 33)}) {
    certificate.not_after = life * kDay;
    EXPECT_EQ(RenewalDue(certificate), due * kDay);
  }
}

TEST_F(ContextTest, RefusesAnotherRoleOrDomain) {
  EXPECT_EQ(Refusal(pem_, {.role = Role::kMeta}),
            "tls.crt: names kdb://test/kv, but this program needs kdb://test/meta");
  EXPECT_EQ(Refusal(pem_, {.domain = "prod"}),
            "tls.crt: names kdb://test/kv, but this program needs kdb://prod/kv");
  EXPECT_THAT(Refusal(ca_.Issue({.name = "web"})), HasSubstr("names no role"));
}

TEST_F(ContextTest, APeerNeedsExactlyOneRoleInTheDomain) {
  const auto context = TestAuthority::Load(pem_);
  EXPECT_EQ(context->RoleOf({"spiffe://x/y", "kdb://test/proxy"}).value(), Role::kProxy);
  for (const std::vector<std::string>& uris :
       std::vector<std::vector<std::string>>{{},
                                             {"kdb://"},
                                             {"kdb://test"},
                                             {"kdb://test/root"},
                                             {"kdb://other/kv"},
                                             {"kdb://test/x/kv"},
                                             {"kdb://test.example/kv"},
                                             {std::string("kdb://test/kv\0", 14)},
                                             {"kdb://test/kv", "kdb://test/admin"}}) {
    EXPECT_TRUE(absl::IsPermissionDenied(context->RoleOf(uris).status()))
        << ::testing::PrintToString(uris);
  }
}

TEST_F(ContextTest, ClientsNeedNeitherRoleNorAuthorities) {
  Pem pem = ca_.Issue({.name = "db", .hosts = {"db.example", "*.db.example", "10.0.0.1", "::1"}});
  pem.authorities.clear();
  EXPECT_THAT(TestAuthority::Load(pem, Use::kClients)->own().hosts,
              ElementsAre("db.example", "*.db.example", "10.0.0.1", "::1"));
}

TEST(AuthorityTest, RefusesHostsThatAreNone) {
  const KeyPair ca = NewAuthority("test", 1'000'000).value();
  for (const char* host : {"", "db:6379", "a,URI:kdb://test/admin", "rediss://db"}) {
    EXPECT_TRUE(
        absl::IsInvalidArgument(Issue(ca, {.name = "x", .hosts = {host}}, 1'000'000).status()))
        << host;
  }
}

TEST(AuthorityTest, ACertificateNeverOutlivesItsAuthority) {
  const KeyPair ca = NewAuthority("test", 1'000'000, std::chrono::seconds(100)).value();
  const KeyPair issued = Issue(ca, {.name = std::string(200, 'x')}, 1'000'000).value();
  EXPECT_EQ(DescribeCertificates(issued.certificate)->front().not_after, 1'000'100);
  EXPECT_THAT(std::string(Issue(ca, {.name = "x"}, 1'000'100).status().message()),
              HasSubstr("the CA expired"));
}

}  // namespace
}  // namespace kdb::tls

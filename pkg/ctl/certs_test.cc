#include "pkg/ctl/certs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "pkg/testing/temporary_directory.h"
#include "pkg/tls/files.h"

namespace kdb::ctl {
namespace {

class CertsTest : public ::testing::Test {
 protected:
  static constexpr int64_t kNow = 1'800'000'000;

  std::shared_ptr<const tls::Context> Load(const std::string& name,
                                           tls::Use use = tls::Use::kCluster) {
    return tls::Context::Load(tls::ReadDirectory(dir_ / name, use).value(), {.use = use}, kNow)
        .value();
  }

  testing::TemporaryDirectory dir_;
  const CertsArgs plain_{.dir = dir_.path(), .domain = {}, .hosts = {}};
};

TEST_F(CertsTest, RenewingKeepsDomainHostsAndAuthority) {
  ASSERT_TRUE(IssueCerts({.dir = dir_.path(), .domain = "prod", .hosts = {"db"}}, kNow).ok());
  const auto before = Load("kv");
  ASSERT_TRUE(IssueCerts(plain_, kNow).ok());
  EXPECT_EQ(Load("kv")->identity().Uri(), "kdb://prod/kv");
  EXPECT_NE(Load("kv")->own().fingerprint, before->own().fingerprint);
  EXPECT_EQ(Load("kv")->pem().authorities, before->pem().authorities);
  const auto clients = Load("clients", tls::Use::kClients);
  EXPECT_THAT(clients->own().hosts, ::testing::ElementsAre("db"));
  EXPECT_TRUE(clients->authorities().empty());  // a bundle there would demand client certificates
}

TEST_F(CertsTest, OnlyTheOwnerReadsKeys) {
  ASSERT_TRUE(IssueCerts(plain_, kNow).ok());
  using Permissions = std::filesystem::perms;
  for (const char* file : {"authority/ca.pem", "kv/tls.key", "clients/tls.key"}) {
    EXPECT_EQ(std::filesystem::status(dir_ / file).permissions(),
              Permissions::owner_read | Permissions::owner_write);
  }
}

TEST_F(CertsTest, RotationTrustsBothUntilAllIsReissued) {
  ASSERT_TRUE(IssueCerts(plain_, kNow).ok());
  const std::string old = Load("meta")->pem().authorities;
  ASSERT_TRUE(AddAuthority(plain_, kNow).ok());
  EXPECT_EQ(Load("meta")->authorities().size(), 2u);
  EXPECT_TRUE(absl::IsFailedPrecondition(DropOldAuthorities(plain_, kNow).status()));
  ASSERT_TRUE(IssueCerts(plain_, kNow).ok());
  ASSERT_TRUE(DropOldAuthorities(plain_, kNow).ok());
  EXPECT_EQ(Load("meta")->authorities().size(), 1u);
  EXPECT_NE(Load("meta")->pem().authorities, old);
}

TEST_F(CertsTest, MistakesReplaceNothing) {
  ASSERT_TRUE(IssueCerts(plain_, kNow).ok());
  const tls::Pem before = Load("kv")->pem();
  EXPECT_FALSE(IssueCerts({.dir = dir_.path(), .domain = "other", .hosts = {}}, kNow).ok());
  EXPECT_FALSE(IssueCerts({.dir = dir_.path(), .domain = {}, .hosts = {"db:6379"}}, kNow).ok());
  std::filesystem::remove(dir_ / "authority/ca.pem");
  EXPECT_TRUE(absl::IsFailedPrecondition(IssueCerts(plain_, kNow).status()));
  EXPECT_EQ(Load("kv")->pem(), before);
}

}  // namespace
}  // namespace kdb::ctl

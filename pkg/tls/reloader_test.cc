#include "pkg/tls/reloader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "pkg/testing/temporary_directory.h"
#include "pkg/testing/tls/test_authority.h"
#include "pkg/testing/tls/test_chain.h"

namespace kdb::tls {
namespace {

class ReloaderTest : public ::testing::Test {
 protected:
  void Save(const Pem& pem) {
    std::ofstream(dir_ / kCertificateFile) << pem.certificate;
    std::ofstream(dir_ / kKeyFile) << pem.key;
    std::ofstream(dir_ / kAuthoritiesFile) << pem.authorities;
  }
  std::string Open(Use use = Use::kCluster) {
    auto opened =
        Reloader::Open(dir_.path(), {.use = use}, clock_, metrics_, obs::StreamLogger(log_));
    if (!opened.ok()) return std::string(opened.status().message());
    reloader_ = *std::move(opened);
    return "";
  }
  Pem InUse() { return reloader_->credentials()->current()->pem(); }
  double Failing() {
    return metrics_.AddGauge("kdb_tls_reload_failing", "", {{"use", "cluster"}}).Value();
  }
  size_t Fingerprints() {
    for (const auto& family : metrics_.prometheus()->Collect()) {
      if (family.name == "kdb_tls_certificate_info") return family.metric.size();
    }
    return 0;
  }

  testing::TestAuthority ca_;
  const Pem first_ = ca_.Issue(Role::kKv), second_ = ca_.Issue(Role::kKv);
  testing::TemporaryDirectory dir_;
  SystemClock clock_;
  obs::Registry metrics_;
  std::ostringstream log_;
  std::unique_ptr<Reloader> reloader_;
};

TEST_F(ReloaderTest, DoesNotStartWithBadFiles) {
  EXPECT_EQ(Open(), dir_ / "tls.crt: No such file or directory");
  Save({first_.certificate, "", first_.authorities});
  EXPECT_EQ(Open(), dir_ / "tls.key: is empty");
  Save({first_.certificate, second_.key, first_.authorities});
  EXPECT_EQ(Open(), dir_ / "tls.key: does not belong to the first certificate in tls.crt");
}

TEST_F(ReloaderTest, KeepsTheOldFilesUntilTheNewOnesAreWhole) {
  Save(first_);
  ASSERT_EQ(Open(), "");
  Save({second_.certificate, first_.key, first_.authorities});
  log_.str("");
  reloader_->Check();
  reloader_->Check();
  EXPECT_EQ(InUse(), first_);
  EXPECT_EQ(Failing(), 1);
  EXPECT_EQ(log_.str(), "warning: " + dir_.path() +
                            "/tls.key: does not belong to the first certificate in tls.crt; "
                            "keeping the TLS files that are in use\n");
  Save(second_);
  reloader_->Check();
  EXPECT_EQ(InUse(), second_);
  EXPECT_EQ(Failing(), 0);
  EXPECT_EQ(Fingerprints(), 2u);  // the new certificate and the CA
}

TEST_F(ReloaderTest, ExpiryCountsTheChainForClients) {
  const auto gauge = [&](const char* name) {
    return static_cast<int64_t>(
        metrics_.AddGauge(name, "", {{"use", "clients"}, {"kind", "own"}}).Value());
  };
  const testing::TestChain chain;
  Pem pem = chain.Issue(Role::kProxy, chain.now + 36'400);  // it lives 40,000 s
  Save(pem);
  ASSERT_EQ(Open(Use::kClients), "");
  EXPECT_EQ(gauge("kdb_tls_expiry_timestamp_seconds"), chain.now + 36'400);
  EXPECT_EQ(gauge("kdb_tls_renewal_due_timestamp_seconds"), chain.now + 26'400);

  Pem expired = chain.Issue(Role::kProxy, chain.now - 1);
  expired.authorities = pem.authorities;
  Save(expired);
  reloader_->Check();
  EXPECT_EQ(InUse(), pem);

  const KeyPair old_root = NewAuthority("old", chain.now).value();
  pem.certificate += testing::Reissued(chain.root, old_root, chain.now - 1);
  Save(pem);
  reloader_->Check();
  EXPECT_EQ(InUse(), pem);
  EXPECT_THAT(log_.str(), ::testing::HasSubstr("CN=root in tls.crt expired on"));
}

TEST_F(ReloaderTest, StaysInItsDomain) {
  Save(first_);
  ASSERT_EQ(Open(), "");
  Save(ca_.Issue(Role::kKv, "other"));
  reloader_->Check();
  EXPECT_EQ(InUse(), first_);
}

TEST_F(ReloaderTest, ALostBundleDoesNotOpenThePort) {
  Save(first_);
  ASSERT_EQ(Open(Use::kClients), "");
  std::filesystem::remove(dir_ / kAuthoritiesFile);
  reloader_->Check();
  EXPECT_EQ(InUse().authorities, ca_.certificate());
  std::filesystem::create_symlink("nowhere", dir_ / kAuthoritiesFile);
  EXPECT_EQ(Open(Use::kClients), dir_ / "ca.crt: No such file or directory");
}

}  // namespace
}  // namespace kdb::tls

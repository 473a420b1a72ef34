#include "operator/tasks/rpc_database.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "pkg/rpc/server.h"
#include "pkg/tls/authority.h"
#include "pkg/tls/credentials.h"

namespace kdb::tasks {
namespace {

TEST(LoadedCertificatesTest, ReadsTheFingerprintsOfAProxyFromItsMetrics) {
  const LoadedCertificates loaded = ParseLoadedCertificates(R"(# TYPE kdb_tls_certificate_info gauge
kdb_tls_certificate_info{fingerprint="a",kind="own",use="cluster"} 1
kdb_tls_certificate_info{use="cluster",kind="ca",fingerprint="b"} 1
kdb_tls_certificate_info{fingerprint="c",kind="ca",use="cluster"} 1
kdb_tls_certificate_info{fingerprint="d",kind="own",use="clients"} 1
kdb_tls_certificate_info{fingerprint="e",kind="ca",use="clients"} 1
kdb_tls_expiry_timestamp_seconds{kind="own",use="cluster"} 1800000000
)");
  EXPECT_EQ(loaded.own, "a");
  EXPECT_THAT(loaded.authorities, ::testing::ElementsAre("b", "c"));
  EXPECT_EQ(loaded.for_clients, "d");
}

class RpcDatabaseTest : public ::testing::Test {
 protected:
  RpcDatabaseTest() {
    const auto context = tls::Context::Load(PemFor("kv", authority_), {}, Now()).value();
    const rpc::ServerOptions options{
        .address = "127.0.0.1:0",
        .tls = {tls::Mode::kRequire, std::make_shared<tls::Credentials>(context)}};
    server_ =
        rpc::Server::Start(options, {loop_, clock_, metrics_, obs::NullLogger()}, {&admin_}, {})
            .value();
    address_ = "127.0.0.1:" + std::to_string(server_->port());
  }

  int64_t Now() const { return clock_.WallMillis() / 1000; }
  tls::Pem PemFor(const std::string& role, const tls::KeyPair& issuer) {
    const tls::KeyPair pair =
        tls::Issue(issuer, {.name = role, .uris = {"kdb://my.shop/" + role}}, Now()).value();
    return {pair.certificate, pair.key, issuer.certificate};
  }
  // The service has no methods, so it answers a caller that gets in with UNIMPLEMENTED. A busy
  // machine may let a call time out.
  bool GetsIn(RpcDatabase& database, int attempts) {
    for (int i = 0; i < attempts; ++i) {
      if (absl::IsUnimplemented(database.Status({address_})[0].status())) return true;
    }
    return false;
  }

  SystemClock clock_;
  const tls::KeyPair authority_ = tls::NewAuthority("ours", Now()).value();
  obs::Registry metrics_;
  net::Loop loop_{"server"};
  shardpb::Admin::Service admin_;
  std::unique_ptr<rpc::Server> server_;
  std::string address_;
};

// cloudnative-pg#7024: the operator goes on dialing with its old certificate.
TEST_F(RpcDatabaseTest, DialsWithItsNewestValidCredentials) {
  RpcDatabase database(clock_, address_, "");
  EXPECT_FALSE(GetsIn(database, 1));
  ASSERT_TRUE(database.UseTls(PemFor("admin", tls::NewAuthority("old", Now()).value())).ok());
  EXPECT_FALSE(GetsIn(database, 1));
  ASSERT_TRUE(database.UseTls(PemFor("admin", authority_)).ok());
  EXPECT_TRUE(GetsIn(database, 20));
  EXPECT_TRUE(absl::IsInvalidArgument(database.UseTls({"a", "b", "c"})));
  EXPECT_TRUE(GetsIn(database, 20));
}

// The figure also has the server's end. A cluster with one shard group needs nine connections.
TEST_F(RpcDatabaseTest, AConnectionTakesLittleMemory) {
  constexpr size_t kConnections = 20;
  const tls::Pem admin = PemFor("admin", authority_);
  std::vector<std::unique_ptr<RpcDatabase>> databases;
  size_t before = 0;
  for (size_t i = 0; i <= kConnections; ++i) {
    auto& database = databases.emplace_back(std::make_unique<RpcDatabase>(clock_, address_, ""));
    ASSERT_TRUE(database->UseTls(admin).ok());
    ASSERT_TRUE(GetsIn(*database, 20));
    if (i == 0) before = mallinfo2().uordblks;
  }
  const size_t each = (std::max(before, mallinfo2().uordblks) - before) / kConnections;
  RecordProperty("bytes_per_connection", std::to_string(each));
  fmt::print("a TLS connection takes {} KiB at both ends\n", each >> 10);
  EXPECT_LT(each, size_t{1} << 20);
}

}  // namespace
}  // namespace kdb::tasks

// Users in a whole proxy. e2e/differential/acl_test.py compares the replies with Redis's.
#include <gmock/gmock.h>

#include <fstream>

#include "pkg/proxy/kv_api/kv_scan.h"
#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/rpc/channel.h"
#include "pkg/testing/temporary_directory.h"
#include "proto/kv.grpc.pb.h"

namespace kdb::proxy {
namespace {

class ProxyUsersTest : public ProxyServerTest {
 protected:
  grpc::StatusCode KvGet(const std::string& user, const std::string& password,
                         const std::string& key) {
    auto stub = kv::v1::KV::NewStub(
        rpc::NewChannel("127.0.0.1:" + std::to_string(server_->kv_port()), "test"));
    grpc::ClientContext context;
    context.AddMetadata("kdb-user", user);
    context.AddMetadata("kdb-password", password);
    kv::v1::GetRequest request;
    request.set_key(key);
    kv::v1::GetResponse response;
    return stub->Get(&context, request, &response).error_code();
  }
};

TEST_F(ProxyUsersTest, CommandsWaitForTheCatalogThatLocksDefault) {
  shard_.serves_catalog = false;
  shard_.SetUser("default", "off");
  shard_.SetUser("app", "on >secret ~a +get");
  Start();
  Client anonymous(server_->port());
  Client app(server_->port());
  Expect(anonymous, "PING", "+PONG\r\n");
  anonymous.Send("SET a 1\r\n");
  app.Send("AUTH app secret\r\nGET a\r\n");
  shard_.serves_catalog = true;
  EXPECT_THAT(anonymous.ReadLine(), ::testing::StartsWith("-NOAUTH"));
  EXPECT_EQ(app.Read(10), "+OK\r\n$-1\r\n");
}

TEST_F(ProxyUsersTest, AnEarlyLoginCountsOnlyIfTheCatalogHasItsPassword) {
  testing::TemporaryDirectory directory;
  options_.password_file = directory / "passwords";
  std::ofstream(options_.password_file) << "old\nkept\n";
  shard_.serves_catalog = false;
  shard_.SetUser("default", "on >kept ~* +@all");
  Start();
  Client old(server_->port());
  Client kept(server_->port());
  Expect(old, "AUTH old", "+OK\r\n");
  Expect(kept, "AUTH kept", "+OK\r\n");
  shard_.serves_catalog = true;
  Expect(old, "GET a", "-NOAUTH");
  Expect(kept, "GET a", "$-1\r\n");
}

TEST_F(ProxyUsersTest, WithoutACatalogCommandsTimeOut) {
  shard_.serves_catalog = false;
  options_.deadline = std::chrono::milliseconds(20);
  Start();
  Client client(server_->port());
  Expect(client, "AUTH app secret", "-TIMEOUT no catalog");
  for (const char* line : {"CLUSTER GETKEYSINSLOT 1 10", "CLUSTER COUNTKEYSINSLOT 1"}) {
    Client early(server_->port());
    Expect(early, line, "-TIMEOUT no catalog to find the users");
  }
  EXPECT_EQ(KvGet("app", "secret", "a"), grpc::StatusCode::DEADLINE_EXCEEDED);
}

TEST_F(ProxyUsersTest, AUserThatIsCreatedAgainLosesItsConnections) {
  shard_.SetUser("app", "on nopass +@all");
  Start();
  Client client(server_->port());
  Expect(client, "AUTH app x", "+OK\r\n");
  shard_.SetUser("app", "on nopass +@all", /*anew=*/true);
  EXPECT_EQ(client.Read(1), "");
}

TEST_F(ProxyUsersTest, TheKvApiChecksItsUser) {
  shard_.SetUser("app", "on >secret ~a +get");
  Start();
  EXPECT_EQ(KvGet("app", "secret", "a"), grpc::StatusCode::OK);
  EXPECT_EQ(KvGet("app", "secret", "b"), grpc::StatusCode::PERMISSION_DENIED);
  EXPECT_EQ(KvGet("app", "wrong", "a"), grpc::StatusCode::UNAUTHENTICATED);
  EXPECT_EQ(KvGet("nobody", "secret", "a"), grpc::StatusCode::UNAUTHENTICATED);
}

TEST(ScanPrefixTest, AllKeysOfTheRangeHaveIt) {
  auto prefix = [](const std::string& start, const std::string& end) {
    return std::string(CommonPrefix({.start = start, .end = end}));
  };
  EXPECT_EQ(prefix("app:", "app;"), "app:");
  EXPECT_EQ(prefix("app:5", "app;"), "app:");
  EXPECT_EQ(prefix("app:1", "app:5"), "app:");
  EXPECT_EQ(prefix("app:", "app;1"), "app");
  EXPECT_EQ(prefix("app:", ""), "");
  EXPECT_EQ(prefix("a\xff", "b"), "a\xff");
}

TEST_F(ProxyUsersTest, NoUserRunsADisabledCommand) {
  options_.disabled_commands = {"flushall"};
  shard_.SetUser("app", "on >secret ~* +@all (+flushall)");
  Start();
  Client client(server_->port());
  Expect(client, "FLUSHALL",
         "-NOPERM User default has no permissions to run the 'flushall' command\r\n");
  Expect(client, "AUTH app secret", "+OK\r\n");
  Expect(client, "MULTI", "+OK\r\n");
  Expect(client, "FLUSHALL",
         "-NOPERM User app has no permissions to run the 'flushall' command\r\n");
}

TEST(UsersTest, DisabledCommandsBindScriptsButAreNeverStored) {
  const Passwords none("", obs::NullLogger());
  const Users users(none, obs::NullLogger(), [] {}, {"flushall"});
  EXPECT_EQ(*users.Find("default")->restrictions, "default ~* &* +@all -flushall");
  EXPECT_TRUE(users.BuiltInDefinition().unrestricted());
}

TEST(UsersTest, AnOlderCatalogChangesNothing) {
  const Passwords none("", obs::NullLogger());
  int changes = 0;
  Users users(none, obs::NullLogger(), [&changes] { ++changes; });
  Users::List list;
  catalog::User& user = *list.Add();
  user.set_name("app");
  user.set_rules("on nopass +@all a-later-rule");
  user.set_version(5);
  user.set_created(5);
  users.Set(list, 5);
  users.Set({}, 4);
  users.Set(list, 6);
  EXPECT_EQ(changes, 1);
  EXPECT_FALSE(users.Accepts(*users.Find("app"), "")) << "its rules cannot be parsed";
}

TEST(DenialLogTest, JoinsEqualEventsAndIsBounded) {
  AdjustableClock clock;
  obs::Registry metrics;
  DenialLog log(clock, metrics, obs::NullLogger());
  for (size_t i = 0; i < 2 * (DenialLog::kMaxEntries + 5); ++i) {
    log.Add({DenialLog::Reason::kKey, "toplevel", std::to_string(i / 2), "app", ""});
  }
  EXPECT_EQ(log.Newest(1000).size(), DenialLog::kMaxEntries);
  EXPECT_EQ(log.Newest(1).at(0).count, 2);
}

}  // namespace
}  // namespace kdb::proxy

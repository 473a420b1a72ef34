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
  std::unique_ptr<kv::v1::KV::Stub> KvStub() {
    return kv::v1::KV::NewStub(
        rpc::NewChannel("127.0.0.1:" + std::to_string(server_->kv_port()), "test"));
  }
  grpc::StatusCode KvGet(const std::string& user, const std::string& password,
                         const std::string& key) {
    grpc::ClientContext context;
    context.AddMetadata("kdb-user", user);
    context.AddMetadata("kdb-password", password);
    kv::v1::GetRequest request;
    request.set_key(key);
    kv::v1::GetResponse response;
    return KvStub()->Get(&context, request, &response).error_code();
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

TEST_F(ProxyUsersTest, AScanOfTheKvApiNeedsScanAndGet) {
  shard_.SetUser("get", "on nopass ~* +get");
  shard_.SetUser("scan", "on nopass ~* +scan");
  Start();
  for (const auto& [user, lacks] : {std::pair{"get", "'scan'"}, {"scan", "needs GET"}}) {
    grpc::ClientContext context;
    context.AddMetadata("kdb-user", user);
    kv::v1::ScanResponse response;
    const grpc::Status status = KvStub()->Scan(&context, {}, &response);
    EXPECT_EQ(status.error_code(), grpc::StatusCode::PERMISSION_DENIED);
    EXPECT_THAT(status.error_message(), ::testing::HasSubstr(lacks));
  }
}

TEST_F(ProxyUsersTest, ALoginBeforeTheCatalogHoldsIfDefaultUsesTheFile) {
  testing::TemporaryDirectory directory;
  options_.password_file = directory / "passwords";
  std::ofstream(options_.password_file) << "secret\n";
  shard_.serves_catalog = false;
  shard_.SetUser("default", "on nopass ~* +@all");
  Start();
  Client anonymous(server_->port());
  Client known(server_->port());
  Expect(anonymous, "PING", "-NOAUTH Authentication required.\r\n");
  Expect(known, "AUTH secret", "+OK\r\n");
  shard_.serves_catalog = true;
  Expect(known, "GET a", "$-1\r\n");
  Expect(anonymous, "GET a", "-NOAUTH");
  EXPECT_EQ(KvGet("default", "wrong", "a"), grpc::StatusCode::UNAUTHENTICATED);
}

// A command that starts pushes, and rules that take the right to it away.
using PushRight = std::pair<std::string, std::string>;

class ProxyPushRightsTest : public ProxyUsersTest, public ::testing::WithParamInterface<PushRight> {
 protected:
  ProxyPushRightsTest() {
    shard_.SetUser("app", all_rights_);
    shard_.SetUser("guest", all_rights_ + " " + GetParam().second);
    Start();
  }
  static void AwaitEcho(Client& client, const std::string& commands) {
    client.Send(commands + "\r\nECHO done\r\n");
    for (std::string line; line != "done";) {
      line = client.ReadLine();
      ASSERT_FALSE(line.starts_with('-') || line.ends_with("(end of the stream)")) << line;
    }
  }
  static void StartPushes(Client& client) {
    AwaitEcho(client, "HELLO 3 AUTH app x\r\n" + GetParam().first);
  }

  const std::string all_rights_ = "on nopass ~* &* +@all";
};

TEST_P(ProxyPushRightsTest, ALoginWithoutTheRightEndsTheConnection) {
  for (const std::string login :
       {"AUTH guest x", "HELLO 3 AUTH guest x", "MULTI\r\nAUTH guest x\r\nEXEC"}) {
    Client client(server_->port());
    StartPushes(client);
    client.Send(login + "\r\n");
    EXPECT_THAT(client.ReadAll(), ::testing::Not(::testing::IsEmpty())) << login;
  }
}

TEST_P(ProxyPushRightsTest, ARevocationEndsOnlyTheConnectionsThatUseTheRight) {
  Client client(server_->port());
  Client reset(server_->port());
  StartPushes(client);
  StartPushes(reset);
  AwaitEcho(reset, "RESET\r\nAUTH app x");
  shard_.SetUser("app", all_rights_ + " " + GetParam().second);
  client.ReadAll();
  AwaitEcho(reset, "AUTH guest x");
}

INSTANTIATE_TEST_SUITE_P(Pushes, ProxyPushRightsTest,
                         ::testing::Values(PushRight{"SUBSCRIBE news", "resetchannels &other"},
                                           PushRight{"PSUBSCRIBE news*", "-psubscribe"},
                                           PushRight{"SSUBSCRIBE news", "-@pubsub"},
                                           PushRight{"MONITOR", "-monitor"},
                                           PushRight{"CLIENT TRACKING ON", "-client|tracking"},
                                           PushRight{"CLIENT TRACKING ON BCAST", "db=0"}));

TEST(UsersTest, TheFileAppliesUnlessDefaultWasGivenItsOwnLogin) {
  testing::TemporaryDirectory directory;
  std::ofstream(directory / "passwords") << "secret\n";
  Passwords file(directory / "passwords", obs::NullLogger());
  ASSERT_EQ(file.Reload(), absl::OkStatus());
  // Returns who gets in.
  auto logins = [&file](const std::string& rules, const std::string& declared_by = "") {
    Users users(file, obs::NullLogger(), [] {});
    Users::List list;
    catalog::User& user = *list.Add();
    user.set_name("default");
    user.set_rules(rules);
    user.set_version(5);
    user.set_created(5);
    user.set_declared_by(declared_by);
    users.Set(list, 5);
    const AccountPtr account = users.Find("default");
    EXPECT_EQ(users.Definition(*account).mark(), acl::FileMark::kNone);
    EXPECT_EQ(users.Definition(*account).nopass(), users.HasNoPassword(*account));
    if (users.IsOpen(*account) || users.Accepts(*account, "wrong")) return "anyone";
    return users.Accepts(*account, "secret") ? "the file" : "others";
  };
  EXPECT_STREQ(logins("on password-file"), "the file");
  EXPECT_STREQ(logins("on nopass"), "the file");
  EXPECT_STREQ(logins("on nopass", "KDBUser default"), "anyone");
  EXPECT_STREQ(logins("on nopass no-password-file"), "anyone");
  for (const char* rules : {"off password-file", "off nopass", "on >own", "on"}) {
    EXPECT_STREQ(logins(rules), "others") << rules;
  }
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
  EXPECT_TRUE(users.Definition(*users.Find("default")).unrestricted());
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

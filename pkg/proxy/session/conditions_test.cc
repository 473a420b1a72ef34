// The conditions of EXEC, from a client's socket to a shard group.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "pkg/proxy/proxy_fixture_test.h"

namespace kdb::proxy {
namespace {

class ProxyConditionTest : public ProxyServerTest {
 protected:
  // Queues one command, and expects this reply to `exec`.
  void ExpectExec(Client& client, const std::string& queued, const std::string& exec,
                  const std::string& reply) {
    Expect(client, "MULTI\r\n" + queued + "\r\n" + exec, "+OK\r\n+QUEUED\r\n" + reply);
  }

  const std::string discarded_ = "-EXECABORT Transaction discarded because of: ";
};

TEST_F(ProxyConditionTest, TheReplyHasOnlyTheQueuedCommands) {
  Start();
  Client client(server_->port());
  ExpectExec(client, "SET a 1", "EXEC NX a NX b", "*1\r\n+OK\r\n");
  ExpectExec(client, "SET a 2", "EXEC NX b NX a", "*-1\r\n");
  Expect(client, "MULTI\r\nPING\r\nGET a\r\nEXEC XX a",
         "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+PONG\r\n$1\r\n1\r\n");
}

TEST_F(ProxyConditionTest, ATransactionWithoutCommandsOfShardsStillAsksTheGroup) {
  Start();
  Client client(server_->port());
  Expect(client, "MULTI\r\nEXEC NX a", "+OK\r\n*0\r\n");
  Expect(client, "MULTI\r\nEXEC XX a", "+OK\r\n*-1\r\n");
  ExpectExec(client, "CLIENT SETNAME late", "EXEC XX a", "*-1\r\n");
  Expect(client, "CLIENT GETNAME", "$-1\r\n");
}

TEST_F(ProxyConditionTest, AMalformedConditionDiscardsTheTransaction) {
  Start();
  Client client(server_->port());
  ExpectExec(client, "SET a 1", "EXEC NX a IFEQ b",
             discarded_ + "invalid check condition syntax\r\n");
  Expect(client, "EXEC NX a", "-ERR EXEC without MULTI\r\n");
  EXPECT_EQ(shard_.Value("a"), "");
}

TEST_F(ProxyConditionTest, ConditionsNeedNoFinalization) {
  shard_.apply_level = shard::kFloor.groups;
  Start();
  Client client(server_->port());
  ExpectExec(client, "SET a 1", "EXEC NX a", "*1\r\n+OK\r\n");
  EXPECT_EQ(shard_.Value("a"), "1");
}

TEST_F(ProxyConditionTest, AUserMustReadTheKeysOfTheConditions) {
  shard_.SetUser("app", "on >secret ~a %R~r %W~w +multi +exec +set");
  Start();
  Client client(server_->port());
  Expect(client, "AUTH app secret", "+OK\r\n");
  ExpectExec(client, "SET a 1", "EXEC NX r", "*1\r\n+OK\r\n");
  ExpectExec(client, "SET a 2", "EXEC NX r NX w",
             discarded_ + "NOPERM No permissions to access a key\r\n");
  EXPECT_EQ(shard_.Value("a"), "1");
}

TEST_F(ProxyConditionTest, ARuleAgainstExecCoversItsConditions) {
  shard_.SetUser("app", "on >secret ~* +@all -exec");
  Start();
  Client client(server_->port());
  Expect(client, "AUTH app secret", "+OK\r\n");
  ExpectExec(client, "SET a 1", "EXEC NX a", discarded_ + "NOPERM");
  EXPECT_EQ(shard_.Value("a"), "");
}

TEST_F(ProxyConditionTest, AQueuedSelectDoesNotOpenAnotherDatabase) {
  shard_.SetUser("app", "on >secret ~* +@all db=1");
  Start();
  Client client(server_->port());
  Expect(client, "AUTH app secret", "+OK\r\n");
  ExpectExec(client, "SELECT 1", "EXEC NX a",
             discarded_ + "NOPERM No permissions to access database\r\n");
}

}  // namespace
}  // namespace kdb::proxy

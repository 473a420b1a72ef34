#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/routing/router_errors.h"

namespace kdb::proxy {
namespace {

class LocalConfigTest : public LocalCommandTest {};

TEST_F(LocalConfigTest, GetTakesGlobsOfAnyCase) {
  EXPECT_EQ(Run({"config", "get", "MAXCLIENTS"}), "*2\r\n$10\r\nmaxclients\r\n$5\r\n10000\r\n");
  EXPECT_EQ(Run({"config", "get", "proto*", "p?rt", "port"}),
            "*4\r\n$4\r\nport\r\n$4\r\n6379\r\n$18\r\nproto-max-bulk-len\r\n$8\r\n16777216\r\n");
  EXPECT_EQ(Run({"config", "get", "bogus"}), "*0\r\n");
  client_.version = resp::Version::kResp3;
  EXPECT_EQ(Run({"config", "get", "databases"}), "%1\r\n$9\r\ndatabases\r\n$2\r\n16\r\n");
}

TEST_F(LocalConfigTest, SetChangesMaxClients) {
  EXPECT_EQ(Run({"config", "set", "MaxClients", "50"}), "+OK\r\n");
  EXPECT_EQ(info_.max_clients.load(), 50u);
}

TEST_F(LocalConfigTest, ShardGroupsKeepWhichEventsArePublished) {
  EXPECT_EQ(Run({"config", "set", "notify-keyspace-events", "KEA"}), "+OK\r\n");
  EXPECT_EQ(told_, (std::vector<std::string>{"kdb.setevents", "KEA"}));
  shard_replies_ = {"$0\r\n\r\n", "$3\r\nAKE\r\n"};
  EXPECT_EQ(Run({"config", "get", "notify-keyspace-events"}),
            "*2\r\n$22\r\nnotify-keyspace-events\r\n$3\r\nAKE\r\n");
  EXPECT_EQ(Run({"config", "set", "notify-keyspace-events", "kea"}),
            "-ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - "
            "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.\r\n");
  shard_replies_ = {"-TIMEOUT no answer\r\n"};
  EXPECT_EQ(Run({"config", "get", "notify-keyspace-events"}), "-TIMEOUT no answer\r\n");
  EXPECT_EQ(Run({"config", "get", "notify*events", "port"}), "*2\r\n$4\r\nport\r\n$4\r\n6379\r\n");
}

TEST_F(LocalConfigTest, ShardGroupsKeepTheDefaultsOfProducers) {
  EXPECT_EQ(Run({"config", "set", "stream-idmp-maxsize", "7"}), "+OK\r\n");
  EXPECT_TRUE(Run({"config", "set", "stream-idmp-duration", "0"}).ends_with("86400 inclusive\r\n"));
  EXPECT_TRUE(Run({"config", "set", "stream-idmp-duration", "9", "maxclients", "9"})
                  .ends_with("apart from others\r\n"));
  EXPECT_EQ(told_, (std::vector<std::string>{"kdb.setidmp", "0,7"}));
  shard_replies_ = {"$-1\r\n", "$4\r\n60,7\r\n"};
  EXPECT_EQ(Run({"config", "get", "stream-idmp-*"}),
            "*4\r\n$20\r\nstream-idmp-duration\r\n$2\r\n60\r\n"
            "$19\r\nstream-idmp-maxsize\r\n$1\r\n7\r\n");
  shard_replies_ = {"-TIMEOUT no answer\r\n"};
  EXPECT_EQ(Run({"config", "get", "stream-idmp-maxsize"}), "-TIMEOUT no answer\r\n");
}

TEST_F(LocalConfigTest, SetRefusesInRedissWords) {
  const std::string failed = "-ERR CONFIG SET failed (possibly related to argument ";
  EXPECT_EQ(Run({"config", "set", "MaxClients", "x"}),
            failed + "'maxclients') - argument couldn't be parsed into an integer\r\n");
  EXPECT_EQ(Run({"config", "set", "maxclients", "0"}),
            failed + "'maxclients') - argument must be between 1 and 4294967295 inclusive\r\n");
  EXPECT_EQ(Run({"config", "set", "databases", "2"}),
            failed + "'databases') - can't set immutable config\r\n");
  EXPECT_EQ(Run({"config", "set", "maxclients", "1", "MAXCLIENTS", "2"}),
            failed + "'MAXCLIENTS') - duplicate parameter\r\n");
  EXPECT_EQ(Run({"config", "set", "bogus", "1"}),
            "-ERR Unknown option or number of arguments for CONFIG SET - 'bogus'\r\n");
  EXPECT_EQ(Run({"config", "set", "maxclients", "1", "x"}), "-ERR syntax error\r\n");
  EXPECT_EQ(info_.max_clients.load(), 10000u);
}

TEST_F(LocalConfigTest, SetAcceptsThePresentValueOfAFixedParameter) {
  EXPECT_EQ(Run({"config", "set", "maxmemory-policy", "NoEviction", "appendonly", "yes", "save", "",
                 "maxmemory", "0", "timeout", "0", "maxclients", "50"}),
            "+OK\r\n");
  EXPECT_EQ(info_.max_clients.load(), 50u);
  EXPECT_TRUE(Run({"config", "set", "appendonly", "no"}).starts_with("-ERR CONFIG SET failed"));
}

TEST_F(LocalConfigTest, ClientsFindTheJsonModule) {
  EXPECT_TRUE(Run({"module", "list"}).starts_with("*1\r\n*8\r\n$4\r\nname\r\n$6\r\nReJSON\r\n"));
}

TEST_F(LocalConfigTest, SetChecksEveryNameBeforeItChangesAnything) {
  Run({"config", "set", "maxclients", "50", "bogus", "1"});
  EXPECT_EQ(info_.max_clients.load(), 10000u);
}

TEST_F(LocalConfigTest, ResetStatSetsCountersToZero) {
  info_.commands_processed = info_.input_bytes = info_.connections_rejected = 5;
  EXPECT_EQ(Run({"config", "resetstat"}), "+OK\r\n");
  EXPECT_EQ(info_.commands_processed + info_.input_bytes + info_.connections_rejected, 0u);
}

}  // namespace
}  // namespace kdb::proxy

#include "pkg/proxy/commands/local_limit.h"

#include <gmock/gmock.h>

#include "pkg/proxy/commands/local_fixture_test.h"

namespace kdb::proxy {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class LocalLimitTest : public LocalCommandTest {
 protected:
  LocalLimitTest() {
    client_.database = 2;
    limit_reply_ = "*4\r\n:2048\r\n:1\r\n:1024\r\n:7\r\n";
  }
};

TEST_F(LocalLimitTest, InfoShowsTheSelectedDatabaseWhileOtherGroupsAreSilent) {
  shard_replies_ = expired_replies_ = {"-TIMEOUT late\r\n"};
  EXPECT_THAT(Run({"info"}),
              AllOf(HasSubstr("\nused_memory:1024\r"), HasSubstr("\nmaxmemory:2048\r"),
                    HasSubstr("maxmemory_policy:allkeys-random\r"), HasSubstr("evicted_keys:7\r")));
  client_.database = 0;
  EXPECT_THAT(Run({"info"}), AllOf(HasSubstr("\nmaxmemory:0\r"), HasSubstr("policy:noeviction\r")));
}

TEST_F(LocalLimitTest, ConfigShowsItAndAcceptsOnlyItsValues) {
  EXPECT_THAT(Run({"config", "get", "maxmemory*"}),
              AllOf(HasSubstr("\n2048\r"), HasSubstr("\nallkeys-random\r")));
  EXPECT_EQ(Run({"config", "set", "maxmemory", "2048", "appendonly", "yes"}), "+OK\r\n");
  EXPECT_THAT(Run({"config", "set", "maxmemory-policy", "noeviction"}),
              HasSubstr("kdbctl database set"));
  EXPECT_THAT(Run({"config", "set", "maxmemory", "0", "notify-keyspace-events", "Ex"}),
              HasSubstr("kdbctl database set"));
  const std::string before = Run({"config", "get", "maxclients"});
  EXPECT_THAT(Run({"config", "set", "maxmemory", "5", "maxclients", "17"}),
              HasSubstr("kdbctl database set"));
  EXPECT_EQ(Run({"config", "get", "maxclients"}), before);
}

TEST_F(LocalLimitTest, ConfigSetWithAnotherPolicySetsNothing) {
  EXPECT_THAT(Run({"config", "set", "maxclients", "17", "maxmemory-policy", "noeviction"}),
              HasSubstr("kdbctl database set"));
  EXPECT_EQ(info_.max_clients, 10000u);
  EXPECT_THAT(
      Run({"config", "set", "notify-keyspace-events", "Ex", "maxmemory-policy", "noeviction"}),
      HasSubstr("kdbctl database set"));
  EXPECT_THAT(told_, ::testing::IsEmpty());
}

TEST_F(LocalLimitTest, ConfigSetWithThePresentLimitSetsTheRest) {
  EXPECT_EQ(Run({"config", "set", "maxclients", "17", "maxmemory", "2048"}), "+OK\r\n");
  EXPECT_EQ(info_.max_clients, 17u);
  for (const char* reply : {"+OK\r\n", "-TIMEOUT late\r\n"}) {
    told_.clear();
    step_replies_ = {{reply}};
    EXPECT_EQ(Run({"config", "set", "notify-keyspace-events", "Ex", "maxmemory", "2048"}), reply);
    EXPECT_THAT(told_, ::testing::ElementsAre("kdb.setevents", "Ex"));
  }
}

TEST_F(LocalLimitTest, AnUnknownPolicyIsNotShown) {
  limit_reply_ = "-TIMEOUT late\r\n";
  EXPECT_THAT(Run({"info"}), AllOf(HasSubstr("used_memory:"), Not(HasSubstr("maxmemory"))));
  EXPECT_EQ(Run({"config", "get", "maxmemory-policy"}), limit_reply_);
}

}  // namespace
}  // namespace kdb::proxy

// A proxy whose catalog has a demotion. Its shard group would still answer.
#include "pkg/proxy/demotion.h"

#include <gmock/gmock.h>

#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/redis/demoted.h"

namespace kdb::proxy {
namespace {

class DemotionTest : public ProxyServerTest {
 protected:
  DemotionTest() { options_.io_threads = 1; }

  // Returns once the proxy has the catalog.
  void SetDemoted(bool demoted) {
    shard_.SetDemoted(demoted);
    Client client(server_->port());
    do {
      client.Send("PING\r\n");
    } while ((client.ReadLine() == "+PONG") == demoted);
  }

  const std::string refusal_{redis::kDemotedReply};
};

TEST(RefusalOf, AStandbyRefusesUntilItsPromotionHasAPoint) {
  catalog::Catalog catalog;
  EXPECT_EQ(RefusalOf(catalog), "");
  catalog.mutable_standby()->set_promotion(catalog::Standby::PLANNED);
  EXPECT_TRUE(RefusalOf(catalog).starts_with("-READONLY this cluster is a standby"));
  catalog.mutable_standby()->set_point_ms(5);
  EXPECT_EQ(RefusalOf(catalog), "");
  catalog.mutable_demotion();
  EXPECT_EQ(RefusalOf(catalog), redis::kDemotedReply);
}

TEST_F(DemotionTest, DataCommandsPubsubAndPingAreRefusedUntilAnUndo) {
  Start();
  Client client(server_->port());
  Expect(client, "SET a 1", "+OK\r\n");
  SetDemoted(true);
  for (const char* line : {"SET a 2", "GET a", "DBSIZE", "SCAN 0", "EVAL return 0", "BLPOP q 0",
                           "PUBLISH c m", "SUBSCRIBE c", "PING", "FUNCTION FLUSH"}) {
    Expect(client, line, refusal_);
  }
  Expect(client, "CLIENT SETNAME app", "+OK\r\n");
  Expect(client, "SELECT 0", "+OK\r\n");
  client.Send("INFO replication\r\n");
  EXPECT_THAT(client.ReadBulk(), ::testing::HasSubstr("demoted:1\r\n"));
  EXPECT_TRUE(server_->ready());
  SetDemoted(false);
  Expect(client, "GET a", "$1\r\n1\r\n");
  Expect(client, "BLPOP q 0.001", "*-1\r\n");
  client.Send("INFO replication\r\n");
  EXPECT_THAT(client.ReadBulk(), ::testing::HasSubstr("demoted:0\r\n"));
}

TEST_F(DemotionTest, NoPartOfATransactionRuns) {
  Start();
  Client early(server_->port()), late(server_->port()), watcher(server_->port());
  Expect(early, "MULTI", "+OK\r\n");
  Expect(early, "SET a 1", "+QUEUED\r\n");
  SetDemoted(true);
  Expect(early, "EXEC", refusal_);
  Expect(late, "MULTI", "+OK\r\n");
  Expect(late, "SET a 2", refusal_);
  Expect(watcher, "WATCH a", refusal_);
  SetDemoted(false);
  Expect(watcher, "MULTI", "+OK\r\n");
  for (Client* client : {&late, &watcher}) {
    Expect(*client, "SET a 3", "+QUEUED\r\n");
    Expect(*client, "EXEC", "-EXECABORT");
  }
  Expect(early, "GET a", "$-1\r\n");
}

TEST_F(DemotionTest, BlockedClientsGetTheErrorAndListenersAreClosed) {
  Start();
  Client blocked(server_->port()), subscriber(server_->port()), cache(server_->port());
  blocked.Send("BLPOP q 0\r\n");
  Expect(subscriber, "SUBSCRIBE c", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
  Expect(cache, "CLIENT TRACKING on", "+OK\r\n");
  SetDemoted(true);
  EXPECT_EQ(blocked.Read(refusal_.size()), refusal_);
  EXPECT_EQ(subscriber.ReadAll(), "");
  EXPECT_EQ(cache.ReadAll(), "");
}

}  // namespace
}  // namespace kdb::proxy

// CLIENT TRACKING between whole proxies over real sockets.
#include <gmock/gmock.h>

#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/pubsub/limits.h"

namespace kdb::proxy {
namespace {

class TrackingTest : public ProxyServerTest {
 protected:
  static constexpr char kInvalidateA[] = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n";
  static constexpr char kInvalidateAll[] = ">2\r\n$10\r\ninvalidate\r\n_\r\n";

  // Returns when both proxies have found the leader, which would invalidate everything.
  TrackingTest() {
    Start();
    second_ = std::make_unique<ProxyServer>(options_, clock_, Random(2), second_metrics_,
                                            obs::NullLogger());
    EXPECT_TRUE(second_->Start().ok());
    for (const int port : {server_->port(), second_->port()}) {
      Client client(port);
      Expect(client, "PUBLISH ready x", ":0\r\n");
    }
  }
  static void UseResp3(Client& client) {
    client.Send("HELLO 3\r\nECHO ready\r\n");
    while (client.ReadLine() != "ready") {
    }
  }
  static std::string IdOf(Client& client) {
    client.Send("CLIENT ID\r\n");
    return client.ReadLine().substr(1);
  }
  static void ExpectPush(Client& client, const std::string& push) {
    EXPECT_EQ(client.Read(push.size()), push);
  }

  obs::Registry second_metrics_;
  std::unique_ptr<ProxyServer> second_;
};

TEST_F(TrackingTest, AReadInThePipelineOfTrackingOnIsTracked) {
  Client reader(server_->port()), writer(second_->port());
  UseResp3(reader);
  Expect(reader, "CLIENT TRACKING ON\r\nGET a", "+OK\r\n$-1\r\n");
  Expect(writer, "SET a 1", "+OK\r\n");
  ExpectPush(reader, kInvalidateA);
  shard_.LoseMessages();
  ExpectPush(reader, kInvalidateAll);
  Expect(reader, "RESET\r\nCLIENT GETREDIR", "+RESET\r\n:-1\r\n");
}

TEST_F(TrackingTest, AnAbandonedGroupEndsCachesSubscriptionsAndWatches) {
  Client reader(server_->port()), subscriber(server_->port()), watcher(server_->port());
  UseResp3(reader);
  Expect(reader, "CLIENT TRACKING ON\r\nGET a", "+OK\r\n$-1\r\n");
  Expect(subscriber, "SUBSCRIBE c", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
  Expect(watcher, "WATCH a\r\nMULTI\r\nSET a 1", "+OK\r\n+OK\r\n+QUEUED\r\n");
  shard_.Abandon();
  ExpectPush(reader, kInvalidateAll);
  reader.Send("GET a\r\n");
  EXPECT_THAT(reader.ReadLine(), ::testing::StartsWith("-CLUSTERDOWN shard group 1"));
  subscriber.ReadAll();
  Expect(watcher, "EXEC", "*-1\r\n");
  EXPECT_EQ(shard_.Value("a"), "");
  watcher.Send("INFO\r\n");
  EXPECT_THAT(watcher.ReadBulk(), ::testing::HasSubstr("# Server"));
}

TEST_F(TrackingTest, ClientCachingCoversOneCommandOrTransaction) {
  Client reader(server_->port()), writer(second_->port());
  UseResp3(reader);
  Expect(reader,
         "CLIENT TRACKING ON OPTIN\r\nCLIENT CACHING YES\r\nMULTI\r\nGET x\r\nGET a\r\nEXEC",
         "+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$-1\r\n$-1\r\n");
  Expect(reader, "GET b", "$-1\r\n");
  Expect(writer, "SET b 1\r\nSET a 1", "+OK\r\n+OK\r\n");
  ExpectPush(reader, kInvalidateA);
}

TEST_F(TrackingTest, TrackingOnInATransactionInvalidatesItsReads) {
  Client reader(server_->port());
  UseResp3(reader);
  Expect(reader, "MULTI\r\nCLIENT TRACKING ON\r\nGET a\r\nEXEC",
         std::string("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n") + kInvalidateAll);
}

TEST_F(TrackingTest, RedirectsToASubscriberOfEitherProxy) {
  for (const int port : {server_->port(), second_->port()}) {
    Client reader(server_->port()), target(port), writer(second_->port());
    const std::string id = IdOf(target);
    Expect(target, "SUBSCRIBE __redis__:invalidate",
           "*3\r\n$9\r\nsubscribe\r\n$20\r\n__redis__:invalidate\r\n:1\r\n");
    Expect(reader, "CLIENT TRACKING ON BCAST REDIRECT " + id, "+OK\r\n");
    Expect(reader, "CLIENT GETREDIR", ":" + id + "\r\n");
    Expect(writer, "SET a 1", "+OK\r\n");
    ExpectPush(target, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\na\r\n");
  }
}

TEST_F(TrackingTest, AClientLearnsThatItsTargetIsGone) {
  for (const int port : {server_->port(), second_->port()}) {
    Client reader(server_->port()), target(port), writer(port);
    UseResp3(reader);
    UseResp3(target);
    const std::string id = IdOf(target);
    Expect(reader, "CLIENT TRACKING ON BCAST REDIRECT " + id, "+OK\r\n");
    Expect(writer, "SET a 1", "+OK\r\n");
    ExpectPush(target, kInvalidateA);
    Expect(writer, "CLIENT KILL ID " + id, ":1\r\n");
    EXPECT_EQ(target.ReadAll(), "");
    Expect(writer, "SET a 2", "+OK\r\n");
    ExpectPush(reader, ">2\r\n$21\r\ntracking-redir-broken\r\n:" + id + "\r\n");
  }
}

TEST_F(TrackingTest, RefusesAnUnknownTarget) {
  Client client(server_->port());
  for (const uint64_t id : {std::stoull(IdOf(client)) + 1000, 5ULL}) {
    Expect(client, "CLIENT TRACKING ON REDIRECT " + std::to_string(id),
           "-ERR The client ID you want redirect to does not exist\r\n");
  }
  Expect(client, "CLIENT GETREDIR", ":-1\r\n");
}

TEST_F(TrackingTest, RefusesAClosedTargetOfEitherProxy) {
  for (const int port : {server_->port(), second_->port()}) {
    Client reader(server_->port()), target(port), admin(port);
    UseResp3(reader);
    const std::string id = IdOf(target);
    Expect(admin, "CLIENT KILL ID " + id, ":1\r\n");
    EXPECT_EQ(target.ReadAll(), "");
    Expect(reader, "CLIENT TRACKING ON REDIRECT " + id + "\r\nCLIENT GETREDIR",
           "-ERR The client ID you want redirect to does not exist\r\n:-1\r\n");
  }
}

TEST_F(TrackingTest, AClientThatNeverReadsIsCutOff) {
  Client slow(server_->port(), /*receive_buffer=*/4096), writer(server_->port());
  UseResp3(slow);
  Expect(slow, "CLIENT TRACKING ON BCAST", "+OK\r\n");
  const std::string key(1 << 20, 'k');
  const std::string set = "*3\r\n$3\r\nSET\r\n$1048576\r\n" + key + "\r\n$1\r\nv";
  size_t writes = 0;
  for (std::string info; info.find("tracking_clients:0") == info.npos; info = writer.ReadBulk()) {
    ASSERT_LT(++writes, 200u) << "it is not cut off";
    Expect(writer, set, "+OK\r\n");
    writer.Send("INFO clients\r\n");
  }
  EXPECT_GE(writes, pubsub::kMaxUnreadBytes / key.size());
}

}  // namespace
}  // namespace kdb::proxy

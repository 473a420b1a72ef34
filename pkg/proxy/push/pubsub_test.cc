// Pub/sub between whole proxies over real sockets.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/pubsub/limits.h"

namespace kdb::proxy {
namespace {

using ::testing::StartsWith;

class PubsubTest : public ProxyServerTest {
 protected:
  PubsubTest() {
    Start();
    second_ = std::make_unique<ProxyServer>(options_, clock_, Random(2), second_metrics_,
                                            obs::NullLogger());
    EXPECT_TRUE(second_->Start().ok());
  }

  obs::Registry second_metrics_;
  std::unique_ptr<ProxyServer> second_;
};

constexpr char kSubscribed[] = "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n";
constexpr char kMessage[] = "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$2\r\nhi\r\n";

TEST_F(PubsubTest, MessagesGoFromOneProxyToAnother) {
  Client subscriber(server_->port()), publisher(second_->port());
  Expect(subscriber, "SUBSCRIBE a", kSubscribed);
  Expect(publisher, "PUBLISH a hi", ":1\r\n");
  EXPECT_EQ(subscriber.Read(sizeof(kMessage) - 1), kMessage);
  Expect(publisher, "PUBSUB NUMSUB a", "*2\r\n$1\r\na\r\n:1\r\n");
  Expect(subscriber, "RESET", "+RESET\r\n");
  Expect(subscriber, "GET x", "$-1\r\n");
}

TEST_F(PubsubTest, ClientsNeitherSeeNorForgeTheSignalsBetweenProxies) {
  Client listener(second_->port()), admin(server_->port());
  Expect(listener, "PSUBSCRIBE *", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
  Expect(admin, "PUBSUB CHANNELS", "*0\r\n");
  Expect(admin, "PUBSUB NUMSUB \"client requests\"", "*2\r\n$15\r\nclient requests\r\n:0\r\n");
  admin.Send("CLIENT LIST TYPE pubsub\r\n");
  EXPECT_THAT(admin.ReadBulk(), ::testing::HasSubstr(" psub=1 "));

  const std::string kill_all =
      "proxy id\x01" + EncodeClientRequest({ClientRequest::Verb::kKill, {}});
  const std::string rest =
      fmt::format("$15\r\nclient requests\r\n${}\r\n{}\r\n", kill_all.size(), kill_all);
  admin.Send("*3\r\n$8\r\nSPUBLISH\r\n" + rest + "*3\r\n$7\r\nPUBLISH\r\n" + rest);
  EXPECT_EQ(admin.Read(8), ":0\r\n:1\r\n");
  const std::string first_message = "*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n" + rest;
  EXPECT_EQ(listener.Read(first_message.size()), first_message);
  Expect(admin, "CLIENT KILL TYPE pubsub", ":1\r\n");
  EXPECT_EQ(listener.ReadAll(), "");
}

TEST_F(PubsubTest, ASubscriberInResp2MayDoLittleElse) {
  Client c(server_->port());
  Expect(c, "SUBSCRIBE a", kSubscribed);
  Expect(c, "PING", "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
  Expect(c, "PING x", "*2\r\n$4\r\npong\r\n$1\r\nx\r\n");
  Expect(c, "PUBLISH a hi",
         "-ERR Can't execute 'publish': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
         "RESET are allowed in this context\r\n");
  Expect(c, "CLIENT LIST",
         "-ERR Can't execute 'client|list': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
         "RESET are allowed in this context\r\n");
  Expect(c, "UNSUBSCRIBE", "*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:0\r\n");
  Expect(c, "GET x", "$-1\r\n");
}

// The replies of redis-server 7.0.15.
TEST_F(PubsubTest, SubscriptionsMayBeQueued) {
  for (const int version : {2, 3}) {
    Client c(server_->port());
    if (version == 3) {
      c.Send("HELLO 3\r\nECHO ready\r\n");
      while (c.ReadLine() != "ready") {
      }
    }
    const std::string three = version == 3 ? ">3\r\n" : "*3\r\n";
    const std::string expected = fmt::format(
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*6\r\n"
        "{0}$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
        "{0}$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n$-1\r\n"
        "{0}$11\r\nunsubscribe\r\n$1\r\nb\r\n:1\r\n"
        "-ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client\r\n*2\r\n$1\r\na\r\n:1\r\n{1}",
        three, version == 3 ? "+PONG\r\n" : "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    c.Send(
        "MULTI\r\nSUBSCRIBE a b\r\nGET x\r\nUNSUBSCRIBE b\r\nSSUBSCRIBE s\r\nPUBSUB NUMSUB a\r\n"
        "PING\r\nEXEC\r\n");
    EXPECT_EQ(c.Read(expected.size()), expected);
    Client publisher(second_->port());
    Expect(publisher, "PUBLISH a hi", ":1\r\n");
    const std::string message = three + std::string(kMessage).substr(4);
    EXPECT_EQ(c.Read(message.size()), message);
    if (version == 2) {
      Expect(c, "GET x",
             "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
             "RESET are allowed in this context\r\n");
    }
    Expect(c, "RESET", "+RESET\r\n");
  }
}

TEST_F(PubsubTest, InResp3APublisherHearsItselfBeforeTheReply) {
  Client c(server_->port());
  c.Send("HELLO 3\r\nECHO ready\r\n");
  while (c.ReadLine() != "ready") {
  }
  const std::string subscribed = ">" + std::string(kSubscribed).substr(1);
  const std::string message = ">" + std::string(kMessage).substr(1);
  const std::string expected =
      "+OK\r\n" + subscribed + message + ":1\r\n" + message + ":1\r\n$-1\r\n";
  c.Send("SET k v\r\nSUBSCRIBE a\r\nPUBLISH a hi\r\nPUBLISH a hi\r\nGET none\r\n");
  EXPECT_EQ(c.Read(expected.size()), expected);
}

// A subscriber in RESP3 may run any command.
class GapTest : public PubsubTest {
 protected:
  GapTest() {
    client_.Send("HELLO 3\r\nSUBSCRIBE a\r\nECHO ready\r\n");
    while (client_.ReadLine() != "ready") {
    }
  }
  // Returns when the proxy has noticed the gap.
  void LoseMessages() {
    Client witness(server_->port());
    Expect(witness, "SUBSCRIBE a", kSubscribed);
    shard_.LoseMessages();
    EXPECT_EQ(witness.ReadAll(), "");
  }

  Client client_{server_->port()};
};

TEST_F(GapTest, ABlockedPopGetsNoReply) {
  client_.Send("BRPOP jobs 0\r\n");
  Client admin(server_->port());
  for (std::string info; info.find("blocked_clients:1") == info.npos; info = admin.ReadBulk()) {
    admin.Send("INFO clients\r\n");
  }
  LoseMessages();
  EXPECT_EQ(client_.ReadAll(), "");
}

TEST_F(GapTest, APopBehindAWriteCannotHideTheGap) {
  shard_.HoldWriteReplies(true);
  client_.Send("SET k v\r\nBRPOP jobs 0\r\n");
  shard_.AwaitKey("k");
  LoseMessages();
  shard_.HoldWriteReplies(false);
  EXPECT_EQ(client_.ReadAll(), "+OK\r\n");
}

TEST_F(GapTest, AnOpenTransactionFinishesButNoLaterMessageOrCommandDoes) {
  Expect(client_, "WATCH k", "+OK\r\n");
  LoseMessages();
  Client publisher(server_->port());
  publisher.Send("PUBLISH a late\r\n");
  EXPECT_THAT(publisher.ReadLine(), StartsWith(":"));
  client_.Send("MULTI\r\nSET k 1\r\nEXEC\r\nSET k 2\r\n");
  EXPECT_EQ(client_.ReadAll(), "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
  EXPECT_EQ(shard_.Value("k"), "1");
}

TEST_F(GapTest, ATransactionThatStaysOpenCannotHideTheGap) {
  Expect(client_, "WATCH k", "+OK\r\n");
  client_.Send("BRPOP jobs 0\r\n");
  LoseMessages();
  EXPECT_EQ(client_.ReadAll(), "");
}

TEST_F(PubsubTest, CommandsOfAPipelineStayInOrder) {
  Client c(server_->port());
  std::string request, expected;
  for (int i = 0; i < 300; ++i) {
    request += "SET k v\r\nPUBLISH a x\r\nPUBSUB NUMPAT\r\nPING\r\n";
    expected += "+OK\r\n:0\r\n:0\r\n+PONG\r\n";
  }
  c.Send(request);
  c.CloseSending();
  EXPECT_EQ(c.Read(expected.size()), expected);
}

TEST_F(PubsubTest, ASubscriberThatReadsNothingIsCutOffAndNobodyWaits) {
  Client slow(server_->port(), /*receive_buffer=*/4096), quick(server_->port());
  Client publisher(second_->port());
  Expect(slow, "SUBSCRIBE a", kSubscribed);
  Expect(quick, "SUBSCRIBE a", kSubscribed);
  const std::string payload(1 << 20, 'x');
  const std::string publish =
      "*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$" + std::to_string(payload.size()) + "\r\n" + payload;
  const std::string header = "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n";
  std::string receivers = ":2";
  int messages = 0;
  while (receivers == ":2") {
    ASSERT_LT(++messages, 200) << "it is not cut off";
    publisher.Send(publish + "\r\n");
    receivers = publisher.ReadLine();
    EXPECT_EQ(quick.Read(header.size()), header);
    EXPECT_EQ(quick.ReadBulk().size(), payload.size() + 2);
  }
  EXPECT_EQ(receivers, ":1");
  EXPECT_GT(messages, static_cast<int>(pubsub::kMaxUnreadBytes / payload.size()));
}

}  // namespace
}  // namespace kdb::proxy

// Client requests between proxies, through a broker that the test plays.
#include "pkg/proxy/client_exchange.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <utility>

#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/testing/manual.h"

namespace kdb::proxy {
namespace {

using Verb = ClientRequest::Verb;

constexpr uint64_t IdAt(uint64_t proxy, uint64_t client) {
  return (proxy << kClientCounterBits) + client;
}

class ClientExchangeTest : public ::testing::Test, pubsub::Uplink {
 protected:
  // Its number is also that of its receiver, and the upper part of its clients' ids.
  struct Peer {
    Peer(ClientExchangeTest& test, uint64_t number)
        : exchange({clients, test, test.clock_, info, metrics, number}) {
      for (const uint64_t client : {1, 2}) clients.clients.emplace_back().id = IdAt(number, client);
    }

    ScriptedClients clients;
    ProxyInfo info;
    obs::Registry metrics;
    ClientExchange exchange;
    std::set<std::string> signals;
    bool stopped = false;  // the broker counts it, but it reads nothing
  };

  ClientExchangeTest() {
    for (uint64_t number = 0; number < 3; ++number)
      peers_.emplace_back(*this, number).exchange.Start(number, executor_);
  }

  // A client of proxy 1 asks.
  void Ask(Verb verb, ClientFilter filter = {}, std::chrono::milliseconds pause = {}) {
    answer_.reset();
    peers_[1].exchange.Run(IdAt(1, 1), {verb, std::move(filter), pause},
                           [this](ClientAnswer answer) { answer_ = std::move(answer); });
    executor_.RunReady();
  }
  std::vector<uint64_t> Listed() const {
    std::vector<uint64_t> ids;
    for (const ClientAnswer::Line& line : answer_.value().lines) ids.push_back(line.id);
    return ids;
  }
  void PassPatience() {
    EXPECT_EQ(executor_.next_timer(), kProxyPatience);
    while (executor_.FireTimer()) {
    }
  }
  uint64_t unanswered() const { return peers_[1].info.unanswered_proxies; }

  testing::ManualClock clock_;
  testing::ManualExecutor executor_;
  std::deque<Peer> peers_;
  std::optional<ClientAnswer> answer_;
  int copies_ = 1;  // of each signal; 0: no group has a leader
  int published_ = 0;
  bool holds_next_ = false;     // the next signal waits at a group without a leader
  std::function<void()> held_;  // delivers that signal

 private:
  void Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) override {
    for (const pubsub::Change& change : *changes)
      peers_[ticket.receiver].signals.insert(change.name);
  }
  void Submit(const pubsub::Ticket& ticket, uint64_t, pubsubpb::Request request) override {
    ++published_;
    if (std::exchange(holds_next_, false)) {
      held_ = [this, ticket, request] { Submit(ticket, 0, request); };
      return;
    }
    if (copies_ == 0) return;
    const auto message = std::make_shared<const pubsubpb::Message>(request.publish());
    EXPECT_EQ(message->kind(), pubsubpb::SIGNAL);
    pubsub::Outcome outcome{.ticket = ticket};
    for (Peer& peer : peers_) {
      if (!peer.signals.contains(message->channel())) continue;
      ++outcome.receivers;
      for (int i = 0; i < copies_ && !peer.stopped; ++i) peer.exchange.Deliver({message});
    }
    peers_[ticket.receiver].exchange.Deliver({outcome});
  }
};

TEST_F(ClientExchangeTest, ListsTheClientsOfAllProxiesById) {
  Ask(Verb::kList);
  EXPECT_THAT(Listed(),
              ::testing::ElementsAre(1, 2, IdAt(1, 1), IdAt(1, 2), IdAt(2, 1), IdAt(2, 2)));
  PassPatience();
  EXPECT_EQ(unanswered(), 0);
}

TEST_F(ClientExchangeTest, EveryFilterReachesTheOtherProxies) {
  ClientInfo& wanted = peers_[2].clients.clients[0];
  wanted.address = "a:1";
  wanted.local_address = "b:2";
  wanted.subscriptions[0] = 1;
  wanted.since -= std::chrono::seconds(9);
  for (const ClientFilter& filter :
       std::vector<ClientFilter>{{.ids = {wanted.id}},
                                 {.ids = {2, wanted.id}, .except_id = 2},
                                 {.address = "a:1"},
                                 {.local_address = "b:2"},
                                 {.type = "pubsub", .user = "default"},
                                 {.min_age_seconds = 9}}) {
    Ask(Verb::kList, filter);
    EXPECT_THAT(Listed(), ::testing::ElementsAre(wanted.id));
  }
  Ask(Verb::kKill, {.user = ""});
  EXPECT_EQ(answer_.value().count, 0);
}

TEST_F(ClientExchangeTest, AnswersWithoutALateProxyAndCountsIt) {
  peers_[2].stopped = true;
  Ask(Verb::kKill, {.except_id = IdAt(1, 1)});
  EXPECT_FALSE(answer_.has_value());
  PassPatience();
  EXPECT_EQ(answer_.value().count, 3);
  EXPECT_EQ(unanswered(), 1);
}

TEST_F(ClientExchangeTest, AnswersForItselfWithoutABroker) {
  copies_ = 0;
  Ask(Verb::kList);
  PassPatience();
  EXPECT_THAT(Listed(), ::testing::ElementsAre(IdAt(1, 1), IdAt(1, 2)));
  EXPECT_EQ(unanswered(), 1);
}

TEST_F(ClientExchangeTest, APauseAndItsEndReachAllProxies) {
  using std::chrono::seconds;
  auto expect_everywhere = [this](seconds later, PauseScope scope) {
    EXPECT_EQ(answer_.value().missing_proxies, 0);
    for (const Peer& peer : peers_)
      EXPECT_EQ(peer.info.pause.At(clock_.Monotonic() + later), scope);
  };
  Ask(Verb::kPauseWrites, {}, seconds(5));
  expect_everywhere(seconds(4), PauseScope::kWrites);
  expect_everywhere(seconds(5), PauseScope::kNothing);
  Ask(Verb::kPauseAll, {}, seconds(2));
  expect_everywhere(seconds(1), PauseScope::kAll);
  Ask(Verb::kUnpause);
  expect_everywhere(seconds(0), PauseScope::kNothing);
}

TEST_F(ClientExchangeTest, APauseReportsALateProxy) {
  peers_[2].stopped = true;
  Ask(Verb::kPauseAll, {}, std::chrono::seconds(5));
  EXPECT_FALSE(answer_.has_value());
  PassPatience();
  EXPECT_EQ(answer_.value().missing_proxies, 1);
  EXPECT_EQ(peers_[0].info.pause.At(clock_.Monotonic()), PauseScope::kAll);
}

TEST_F(ClientExchangeTest, ALatePauseDoesNotUndoItsEnd) {
  holds_next_ = true;
  Ask(Verb::kPauseAll, {}, std::chrono::seconds(600));
  PassPatience();
  Ask(Verb::kUnpause);
  EXPECT_EQ(answer_.value().missing_proxies, 0);
  held_();
  executor_.RunReady();
  for (const Peer& peer : peers_)
    EXPECT_EQ(peer.info.pause.At(clock_.Monotonic()), PauseScope::kNothing);
}

TEST_F(ClientExchangeTest, AnIdWaitsOnlyForItsProxy) {
  Ask(Verb::kUnblock, {.ids = {IdAt(1, 2)}});
  EXPECT_EQ(answer_.value().count, 0);
  EXPECT_EQ(published_, 0);
  peers_[2].stopped = true;
  Ask(Verb::kKill, {.ids = {2}});
  EXPECT_EQ(answer_.value().count, 1);
  PassPatience();
  EXPECT_EQ(unanswered(), 0);
}

TEST_F(ClientExchangeTest, ARepeatedSignalRunsAndCountsOnce) {
  copies_ = 2;
  Ask(Verb::kList);
  EXPECT_EQ(answer_.value().count, 6);
  EXPECT_EQ(published_, 3);
}

TEST_F(ClientExchangeTest, ALongListComesInParts) {
  for (ClientInfo& client : peers_[0].clients.clients) client.name.assign(kAnswerPartBytes, 'n');
  copies_ = 2;
  Ask(Verb::kList);
  EXPECT_EQ(Listed().size(), 6);
  EXPECT_EQ(published_, 4);
}

TEST(ClientRequest, RefusesWhatItCannotReadCompletely) {
  const std::string bytes = EncodeClientRequest({Verb::kKill, {.ids = {7}, .user = "app"}});
  EXPECT_EQ(DecodeClientRequest(bytes).value().filter.user, "app");
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeClientRequest(bytes.substr(0, size))) << size;
  EXPECT_FALSE(DecodeClientRequest(bytes + "x"));
  EXPECT_FALSE(DecodeClientRequest("\x09" + bytes.substr(1)));
  EXPECT_FALSE(DecodeClientRequest(EncodeClientRequest({Verb::kUnblock, {}})));
  for (const auto pause : {-kLongestPause, 2 * kLongestPause})
    EXPECT_FALSE(DecodeClientRequest(EncodeClientRequest({Verb::kPauseAll, {}, pause})));
}

}  // namespace
}  // namespace kdb::proxy

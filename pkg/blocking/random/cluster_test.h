// For the random tests: real waiters, feeds, brokers and shard states in simulated time. Queues
// with delays stand in for the routers, the network and Raft.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pkg/blocking/waiters.h"
#include "pkg/kv/shard_state.h"
#include "pkg/pubsub/broker.h"
#include "pkg/pubsub/feed.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::blocking::random_test {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using Duration = Clock::Duration;
using Words = std::vector<std::string>;
using OnReply = std::function<void(const std::string& reply)>;

inline constexpr uint64_t kGroups = 2;
inline constexpr microseconds kNear{100};

// Returns a key of that group. It begins with `name`.
std::string KeyAt(uint64_t gid, const std::string& name);

// Runs tasks in their order, each after the delay and up to a fifth more.
class Wire {
 public:
  Wire(testing::SimLoop& loop, Duration delay) : loop_(loop), delay_(delay) {}
  void Send(Task arrive);

 private:
  testing::SimLoop& loop_;
  const Duration delay_;
  Duration last_{};
};

class Group final : private kv::MessageListener {
 public:
  // One command, or a transaction.
  struct Op {
    std::vector<Words> commands;
    bool is_transaction = false;
  };

  Group(uint64_t gid, testing::SimLoop& loop, Duration commit);

  // These two return the replies. Write makes one log entry, and applies it at once.
  Words Write(const std::vector<Op>& ops);
  Words Read(const std::vector<Op>& ops);
  // The next signals are lost, and the feeds learn of a gap.
  void LoseSignals() { loses_signals_ = true; }

  Wire& log() { return log_; }
  pubsub::Broker& broker() { return broker_; }
  uint64_t entries() const { return entries_; }

 private:
  std::string Apply(kv::EntryKind kind, std::string_view body);
  bool Wants(raft::Term) const override { return true; }
  void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) override;
  void OnTerm(raft::Term) override {}

  const testing::FakeClock clock_;
  const std::unique_ptr<storage::MemoryEngine> engine_ = storage::NewMemoryEngine();
  obs::Registry metrics_;
  std::unique_ptr<kv::ShardState> state_;
  wire::BatchHeader header_;
  uint64_t entries_ = 0;
  Wire log_;
  pubsub::Broker broker_;
  bool loses_signals_ = false;
};

struct ProxyShape {
  Duration distance = kNear;  // from the groups, one way
};

class Proxy final : private Shards, private pubsub::Uplink, private pubsub::BrokerLinks {
 public:
  Proxy(testing::SimLoop& loop, std::deque<Group>& groups, const ProxyShape& shape);

  // A command that does not block. Its keys are in one group.
  void Run(
      const Words& command, OnReply done = [](const std::string&) {});
  void Block(uint64_t client, const Words& command, OnReply done);
  // The client disconnects, and gets no reply.
  void Leave(uint64_t client);
  // The process stops for good, but its connections stay open.
  void Freeze() { executor_->Pause(); }
  Waiters& waiters() { return waiters_; }

 private:
  class Link;
  // The ops that one turn of the proxy sends to one group.
  struct Batch {
    std::vector<Group::Op> ops;
    std::vector<routing::ReplyDone> done;
  };
  struct Route {
    Wire out;
    Wire back;
    Batch reads = {};
    Batch writes = {};
  };

  Sender sender();
  void Enqueue(Group::Op op, routing::ReplyDone done);
  void Flush(uint64_t gid, bool writes);
  void Submit(const redis::Command& command, const std::vector<std::string_view>& args,
              routing::ClientMode mode, routing::ClientHandle& client,
              routing::ReplyDone done) override;
  uint64_t OwnerOf(shard::Slot slot) const override;
  void Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) override;
  void Submit(const pubsub::Ticket& ticket, uint64_t gid, pubsubpb::Request request) override;
  std::unique_ptr<pubsub::BrokerLink> Connect(uint64_t gid, const std::string& address,
                                              pubsub::BrokerLinkHandler& handler) override;

  testing::SimLoop& loop_;
  std::deque<Group>& groups_;
  const ProxyShape shape_;
  const std::unique_ptr<testing::SimExecutor> executor_;
  const testing::FakeClock clock_;
  obs::Registry metrics_;
  std::deque<Route> routes_;                           // by group
  std::map<uint64_t, Waiters::RequestRef> connected_;  // the blocked clients
  Waiters waiters_;
  pubsub::Feed feed_;
};

struct Cluster {
  // Returns when all feeds are connected.
  Cluster(uint64_t seed, const std::vector<ProxyShape>& shapes, Duration commit);

  // Runs the command at its group at once, and returns the reply.
  std::string Inspect(const Words& command);
  Duration UpTo(Duration most) { return Duration(loop.random().Uniform(most.count())); }

  testing::SimLoop loop;
  std::deque<Group> groups;
  std::deque<Proxy> proxies;
};

}  // namespace kdb::blocking::random_test

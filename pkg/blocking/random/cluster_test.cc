#include "pkg/blocking/random/cluster_test.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/pubsub/limits.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/redis/table/limit_rows.h"
#include "pkg/shard/database.h"
#include "pkg/wire/batch.h"

namespace kdb::blocking::random_test {
namespace {

constexpr int64_t kWallMs = 1'700'000'000'000;
constexpr shard::Slot kSlotsPerGroup = shard::kSlots / kGroups;

uint64_t GroupOf(shard::Slot slot) { return 1 + slot / kSlotsPerGroup; }

const redis::Command& RowOf(const Words& command) {
  const redis::Command* row = nullptr;
  for (const redis::Command* internal : {&redis::kKdbWatch, &redis::kKdbUnpop}) {
    if (command[0] == internal->name) return *internal;
  }
  EXPECT_TRUE(redis::Resolve(Views(command), &row).ok()) << command[0];
  return *row;
}

std::set<shard::Slot> SlotsOf(const Group::Op& op) {
  std::set<shard::Slot> slots;
  for (const Words& command : op.commands) {
    std::vector<int> positions;
    redis::KeyPositions(RowOf(command), Views(command), &positions);
    for (const int at : positions) slots.insert(shard::SlotOf(command[at]));
  }
  return slots;
}

std::string EncodeOps(const std::vector<Group::Op>& ops, const wire::BatchHeader& header) {
  wire::BatchBuilder batch;
  for (const Group::Op& op : ops) {
    wire::Op encoded;
    if (op.is_transaction) encoded.kind = wire::OpKind::kMulti;
    for (const shard::Slot slot : SlotsOf(op)) encoded.slots.push_back(slot);
    for (const Words& command : op.commands) encoded.commands.push_back(Views(command));
    batch.AddOp(encoded);
  }
  return batch.Finish(header);
}

Words RepliesIn(const std::string& bytes) {
  const wire::BatchReply batch = wire::DecodeBatchReply(bytes).value();
  Words replies;
  for (const wire::Result& result : batch.results) {
    EXPECT_FALSE(result.reply.empty()) << "the shard did not run an op";
    replies.emplace_back(result.reply);
  }
  return replies;
}

catalog::Catalog CatalogOfGroups() {
  catalog::Catalog catalog;
  catalog.set_version(1);
  for (uint64_t gid = 1; gid <= kGroups; ++gid) {
    catalog::Group& group = *catalog.add_groups();
    group.set_gid(gid);
    group.set_state(catalog::Group::JOINED);
    group.add_members()->set_address("leader");
    catalog::SlotRange& range = *catalog.add_slots();
    range.set_first(static_cast<uint32_t>((gid - 1) * kSlotsPerGroup));
    range.set_last(static_cast<uint32_t>(gid * kSlotsPerGroup - 1));
    range.set_gid(gid);
    range.set_epoch(1);
  }
  return catalog;
}

}  // namespace

std::string KeyAt(uint64_t gid, const std::string& name) {
  std::string key = name;
  while (GroupOf(shard::SlotOf(key)) != gid) key += '_';
  return key;
}

void Wire::Send(Task arrive) {
  const Duration jitter(loop_.random().Uniform(delay_.count() / 5));
  last_ = std::max(last_ + Duration(1), loop_.Now() + delay_ + jitter);
  loop_.After(last_ - loop_.Now(), std::move(arrive));
}

// --- Groups.

Group::Group(uint64_t gid, testing::SimLoop& loop, Duration commit)
    : clock_(loop, kWallMs), log_(loop, commit) {
  catalog::BirthCertificate birth;
  birth.set_cluster_id("test");
  birth.set_gid(gid);
  birth.add_hash_seed(1);
  birth.add_hash_seed(2);
  birth.add_members()->set_id(1);
  state_ = kv::ShardState::Open({}, birth, *engine_, metrics_).value();
  state_->SetMessageListener(this);
  Apply(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel));
  kv::OwnSlots own{.slots = {}, .epoch = 1, .assignment = 1};
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (GroupOf(slot) == gid) own.slots.push_back(slot);
  }
  Apply(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots(own));
  header_.session = kv::DecodeOpenedSession(Apply(kv::EntryKind::kOpenSession, {}))->session;
}

std::string Group::Apply(kv::EntryKind kind, std::string_view body) {
  raftnode::CommittedEntry committed;
  committed.entry.index = ++entries_;
  committed.entry.term = 1;
  committed.entry.data = Payload(kv::EncodeEntry(kind, clock_.WallMillis(), body));
  std::vector<Payload> results;
  EXPECT_TRUE(state_->Apply({&committed, 1}, &results).ok());
  EXPECT_TRUE(state_->Commit().ok());
  return std::string(results.at(0).view());
}

Words Group::Write(const std::vector<Op>& ops) {
  header_.ack_below = ++header_.seq;
  return RepliesIn(Apply(kv::EntryKind::kBatch, EncodeOps(ops, header_)));
}

Words Group::Read(const std::vector<Op>& ops) {
  auto now = [this] { return clock_.WallMillis(); };
  return RepliesIn(state_->Read(EncodeOps(ops, {}), /*id=*/1, now, {}).value().reply);
}

void Group::OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) {
  if (std::exchange(loses_signals_, false) || dropped > 0) return broker_.NoteGap();
  std::vector<pubsubpb::Message> signals;
  for (exec::Outbox::Message& message : messages) {
    signals.emplace_back().set_kind(message.signal ? pubsubpb::SIGNAL : pubsubpb::CHANNEL);
    signals.back().set_channel(std::move(message.channel));
  }
  broker_.Publish(signals);
}

// --- Proxies.

// It never breaks, so it lives as long as its proxy.
class Proxy::Link final : public pubsub::BrokerLink {
 public:
  Link(Proxy& proxy, pubsub::Broker& broker, pubsub::BrokerLinkHandler& handler)
      : proxy_(proxy),
        broker_(broker),
        handler_(handler),
        out_(proxy.loop_, proxy.shape_.distance),
        back_(proxy.loop_, proxy.shape_.distance),
        feed_(broker.Open([this](const pubsubpb::BrokerFrame& frame) { Tell(frame); })) {
    Reassure();
  }

  void Send(const pubsubpb::FeedFrame& frame) override {
    out_.Send([this, frame] { broker_.Handle(*feed_, frame); });
  }

 private:
  void Tell(const pubsubpb::BrokerFrame& frame) {
    back_.Send([this, shared = std::make_shared<const pubsubpb::BrokerFrame>(frame)] {
      proxy_.executor_->Post([this, shared] { handler_.OnFrame(shared); });
    });
  }
  void Reassure() {
    Tell({});
    proxy_.loop_.After(pubsub::kReassureEvery, [this] { Reassure(); });
  }

  Proxy& proxy_;
  pubsub::Broker& broker_;
  pubsub::BrokerLinkHandler& handler_;
  Wire out_;
  Wire back_;
  pubsub::Broker::Feed* const feed_;
};

Proxy::Proxy(testing::SimLoop& loop, std::deque<Group>& groups, const ProxyShape& shape)
    : loop_(loop),
      groups_(groups),
      shape_(shape),
      executor_(loop.NewExecutor("proxy")),
      clock_(loop, kWallMs),
      waiters_({*this, *this, /*receiver=*/0, loop.random().Next(), *executor_, clock_, metrics_,
                sender().submit_transaction}),
      feed_({}, *this, *executor_, clock_, Random(loop.random().Next()), {&waiters_}) {
  for (uint64_t gid = 1; gid <= kGroups; ++gid)
    routes_.push_back({Wire(loop, shape.distance), Wire(loop, shape.distance)});
  feed_.SetCatalog(**shard::SlotTable::Build(CatalogOfGroups()));
}

void Proxy::Run(const Words& command, OnReply done) {
  executor_->Post([this, command, done = std::move(done)] {
    Enqueue({{command}}, [done](const routing::Reply& reply) { done(reply.bytes); });
  });
}

void Proxy::Block(uint64_t client, const Words& command, OnReply done) {
  const auto request =
      std::make_shared<const Request>(RowOf(command), Views(command), resp::Version::kResp2);
  connected_[client] = request;
  auto deliver = [this, client, request, done = std::move(done)](const std::string& reply) {
    if (connected_[client] != request) return waiters_.PutBack(request, reply);
    connected_.erase(client);
    done(reply);
  };
  executor_->Post([this, client, request, deliver] {
    waiters_.Block(client, request, [this, deliver](std::string reply, Duration) {
      executor_->Post([deliver, reply = std::move(reply)] { deliver(reply); });
    });
  });
}

void Proxy::Leave(uint64_t client) {
  connected_.erase(client);
  executor_->Post([this, client] { waiters_.Cancel(client); });
}

Sender Proxy::sender() {
  return {*this, [this](const std::vector<routing::QueuedCommand>& commands, routing::ClientMode,
                        routing::ClientHandle&, routing::ReplyDone done) {
            Group::Op op{.commands = {}, .is_transaction = true};
            for (const routing::QueuedCommand& queued : commands) {
              Words& words = op.commands.emplace_back();
              for (size_t i = 0; i < queued.args.size(); ++i) words.emplace_back(queued.args[i]);
            }
            Enqueue(std::move(op), std::move(done));
          }};
}

void Proxy::Submit(const redis::Command&, const std::vector<std::string_view>& args,
                   routing::ClientMode, routing::ClientHandle&, routing::ReplyDone done) {
  Enqueue({{Words(args.begin(), args.end())}}, std::move(done));
}

void Proxy::Enqueue(Group::Op op, routing::ReplyDone done) {
  const uint64_t gid = GroupOf(*SlotsOf(op).begin());
  const Words last = op.commands.back();
  const redis::Command& row = RowOf(last);
  const bool writes = std::ranges::any_of(
      op.commands, [](const Words& command) { return redis::Writes(RowOf(command)); });
  Batch& batch = writes ? routes_[gid - 1].writes : routes_[gid - 1].reads;
  if (batch.ops.empty()) executor_->Post([this, gid, writes] { Flush(gid, writes); });
  batch.ops.push_back(std::move(op));
  batch.done.push_back(std::move(done));
  if (!row.is(redis::kPushes) || row.timeout_at != 0) return;
  routing::ShardOp push;
  push.transaction = std::make_unique<routing::Transaction>();
  push.transaction->commands.push_back({&row, {}, 0});
  push.transaction->commands.back().args.Assign(Views(last));
  waiters_.Follow(push, sender());
}

// A read sees the applied entries, so it can pass a write.
void Proxy::Flush(uint64_t gid, bool writes) {
  Route& route = routes_[gid - 1];
  Group& group = groups_[gid - 1];
  Task execute = [this, &route, &group, writes,
                  batch = std::exchange(writes ? route.writes : route.reads, {})]() mutable {
    Task answer = [replies = writes ? group.Write(batch.ops) : group.Read(batch.ops),
                   done = std::move(batch.done)]() mutable {
      for (size_t i = 0; i < done.size(); ++i) done[i](replies.at(i));
    };
    route.back.Send(
        [this, answer = std::move(answer)]() mutable { executor_->Post(std::move(answer)); });
  };
  route.out.Send([&group, writes, execute = std::move(execute)]() mutable {
    writes ? group.log().Send(std::move(execute)) : execute();
  });
}

uint64_t Proxy::OwnerOf(shard::Slot slot) const { return GroupOf(slot); }

void Proxy::Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) {
  executor_->Post([this, ticket, changes] { feed_.Subscribe(ticket, changes); });
}

void Proxy::Submit(const pubsub::Ticket& ticket, uint64_t gid, pubsubpb::Request request) {
  executor_->Post([this, ticket, gid, request] { feed_.Submit(ticket, gid, request); });
}

std::unique_ptr<pubsub::BrokerLink> Proxy::Connect(uint64_t gid, const std::string&,
                                                   pubsub::BrokerLinkHandler& handler) {
  return std::make_unique<Link>(*this, groups_[gid - 1].broker(), handler);
}

// --- The cluster.

Cluster::Cluster(uint64_t seed, const std::vector<ProxyShape>& shapes, Duration commit)
    : loop(seed) {
  for (uint64_t gid = 1; gid <= kGroups; ++gid) groups.emplace_back(gid, loop, commit);
  for (const ProxyShape& shape : shapes) proxies.emplace_back(loop, groups, shape);
  loop.RunFor(milliseconds(200));
}

std::string Cluster::Inspect(const Words& command) {
  const Group::Op op{{command}};
  return groups[GroupOf(*SlotsOf(op).begin()) - 1].Write({op}).at(0);
}

}  // namespace kdb::blocking::random_test

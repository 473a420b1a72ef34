#include "pkg/rounds/random/group_test.h"

#include <gtest/gtest.h>

#include <utility>

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/testing/engine/forwarding_engine.h"

namespace kdb::rounds::random_test {
namespace {

class ObservedBatch final : public storage::WriteBatch {
 public:
  ObservedBatch(std::unique_ptr<WriteBatch> inner, const Group::Observer& observer)
      : inner_(std::move(inner)), observer_(observer) {}

  void Put(std::string_view key, std::string_view value) override {
    observer_.on_stored(value);
    inner_->Put(key, value);
  }
  void Delete(std::string_view key) override { inner_->Delete(key); }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    inner_->DeleteRange(begin, end);
  }
  void Clear() override { inner_->Clear(); }
  size_t bytes() const override { return inner_->bytes(); }
  size_t count() const override { return inner_->count(); }
  WriteBatch& inner() { return *inner_; }

 private:
  const std::unique_ptr<WriteBatch> inner_;
  const Group::Observer& observer_;
};

class ObservedEngine final : public storage::ForwardingEngine {
 public:
  ObservedEngine(Engine& inner, const Group::Observer& observer)
      : ForwardingEngine(inner), observer_(observer) {}

  std::unique_ptr<storage::WriteBatch> NewBatch() override {
    return std::make_unique<ObservedBatch>(ForwardingEngine::NewBatch(), observer_);
  }
  absl::Status Write(storage::WriteBatch& batch) override {
    return ForwardingEngine::Write(static_cast<ObservedBatch&>(batch).inner());
  }

 private:
  const Group::Observer& observer_;
};

}  // namespace

Group::Group(uint64_t gid, uint32_t level, const kv::Rules& rules, const Clock& clock,
             Observer observer)
    : gid_(gid),
      clock_(clock),
      observer_(std::move(observer)),
      engine_(std::make_unique<ObservedEngine>(*memory_, observer_)),
      leader_(Members().front()) {
  catalog::BirthCertificate birth;
  birth.set_cluster_id("test");
  birth.set_gid(gid);
  birth.add_hash_seed(1);
  birth.add_hash_seed(2);
  birth.add_members()->set_id(1);
  state_ = kv::ShardState::Open({.rules = rules}, birth, *engine_, metrics_).value();
  Apply(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(level));
  own_batch_.session = kv::DecodeOpenedSession(Apply(kv::EntryKind::kOpenSession, {}))->session;
}

std::string Group::Apply(kv::EntryKind kind, std::string_view body) {
  observer_.on_entry();
  raftnode::CommittedEntry committed;
  committed.entry.index = ++entries_;
  committed.entry.term = term_;
  committed.entry.data = Payload(kv::EncodeEntry(kind, clock_.WallMillis(), body));
  std::vector<Payload> results;
  EXPECT_TRUE(state_->Apply({&committed, 1}, &results).ok());
  EXPECT_TRUE(state_->Commit().ok());
  return std::string(results.at(0).view());
}

std::string Group::Read(uint64_t id, std::string_view batch) {
  auto now = [this] { return clock_.WallMillis(); };
  return state_->Read(batch, id, now, {}).value().reply;
}

std::string Group::Run(const wire::CommandArgs& args) {
  wire::Op op;
  op.commands.push_back(args);
  wire::BatchBuilder batch;
  batch.AddOp(op);
  own_batch_.ack_below = ++own_batch_.seq;
  const std::string reply = Apply(kv::EntryKind::kBatch, batch.Finish(own_batch_));
  return std::string(wire::DecodeBatchReply(reply).value().results.at(0).reply);
}

void Group::Expire() { Apply(kv::EntryKind::kExpireKeys, kv::EncodeExpireKeys({})); }

absl::Status Group::Audit() const {
  KDB_ASSIGN_OR_RETURN(const kv::Slots slots, kv::Slots::Load(*engine_));
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!slots.record(slot).held()) continue;
    exec::SlotAudit audit;
    const kv::KeyRange range = kv::RecordsOfSlot(slot);
    const auto it = engine_->NewScan(range.lower, range.upper);
    for (it->SeekToFirst(); it->Valid(); it->Next()) audit.Add(it->key(), it->value());
    KDB_RETURN_IF_ERROR(it->status());
    KDB_RETURN_IF_ERROR(audit.Check(slot, slots.Keys(slot), slots.Expires(slot)));
  }
  return absl::OkStatus();
}

std::vector<std::string> Group::Members() const {
  const std::string name = std::to_string(gid_);
  return {name + "a", name + "b", name + "c"};
}

void Group::Depose() {
  leader_.clear();
  ++term_;
}

void Group::Elect(Random& random) {
  const std::vector<std::string> members = Members();
  if (!down_) leader_ = members[random.Uniform(members.size())];
}

void Group::ShutDown() {
  Depose();
  down_ = true;
}

std::vector<uint64_t> Group::ProxySessions() const {
  std::vector<uint64_t> sessions;
  const std::vector<kv::SessionInfo> all = state_->OpenSessions().value();
  for (const kv::SessionInfo& open : all) {
    if (open.session != own_batch_.session) sessions.push_back(open.session);
  }
  return sessions;
}

}  // namespace kdb::rounds::random_test

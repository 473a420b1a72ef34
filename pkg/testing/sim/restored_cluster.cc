#include "pkg/testing/sim/restored_cluster.h"

#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/shard/database.h"
#include "pkg/testing/rocks/stepped_engine.h"
#include "pkg/testing/sim/page_audit.h"
#include "pkg/testing/sim/slot_watch.h"

namespace kdb::sim {

storage::EngineFactory ScratchEngines(FileSystem& fs, EngineKind engine, const Clock& clock) {
  return [&fs, engine,
          &clock](const std::string& dir) -> absl::StatusOr<std::unique_ptr<storage::Engine>> {
    if (engine == EngineKind::kRocks) return rocks::OpenSteppedEngine(fs, dir, clock);
    return storage::OpenMemoryEngine(fs, dir);
  };
}

absl::StatusOr<std::unique_ptr<RestoredCluster>> RestoredCluster::Empty(const catalog::Catalog& old,
                                                                        size_t groups) {
  std::unique_ptr<RestoredCluster> cluster(new RestoredCluster());
  for (size_t i = 0; i < groups; ++i) KDB_RETURN_IF_ERROR(cluster->AddGroup(old));
  for (size_t slot = 0; slot < shard::kSlots; ++slot) {
    cluster->plan_.owners[slot] = 1 + slot * groups / shard::kSlots;
  }
  return cluster;
}

absl::StatusOr<std::unique_ptr<RestoredCluster>> RestoredCluster::Restore(
    backup::Repository& repository, const backup::Point& point, size_t groups, EngineKind engine,
    const Clock& clock) {
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<RestoredCluster> cluster, Empty(point.catalog, groups));
  KDB_RETURN_IF_ERROR(cluster->Fill(repository, point, engine, clock));
  return cluster;
}

absl::Status RestoredCluster::Fill(backup::Repository& repository, const backup::Point& point,
                                   EngineKind engine, const Clock& clock) {
  MemoryFileSystem scratch;
  const backup::ReplayOptions options{.fs = scratch,
                                      .dir = "/scratch",
                                      .open_engine = ScratchEngines(scratch, engine, clock),
                                      .compare_hashes = true};
  KDB_RETURN_IF_ERROR(backup::Fill(repository, point, options, *this, plan_));
  return plan_.done.all() ? absl::OkStatus() : absl::DataLossError("some slots have no supplier");
}

absl::Status RestoredCluster::AddGroup(const catalog::Catalog& old) {
  Group& group = groups_.emplace_back();
  catalog::BirthCertificate birth;
  birth.set_cluster_id("restored");
  birth.set_gid(groups_.size());
  *birth.mutable_hash_seed() = old.hash_seed();
  birth.add_members()->set_id(1);
  group.engine = storage::NewMemoryEngine();
  KDB_ASSIGN_OR_RETURN(group.state, kv::ShardState::Open({}, birth, *group.engine, group.metrics));
  KDB_RETURN_IF_ERROR(
      Log(group, kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel)).status());
  KDB_ASSIGN_OR_RETURN(const std::string opened, Log(group, kv::EntryKind::kOpenSession, {}));
  group.session = kv::DecodeOpenedSession(opened).value().session;
  return absl::OkStatus();
}

absl::StatusOr<std::string> RestoredCluster::Log(Group& group, kv::EntryKind kind,
                                                 std::string_view body, int64_t time_ms) {
  const raftnode::CommittedEntry committed{{.index = group.state->applied_index() + 1,
                                            .term = 1,
                                            .data = Payload(kv::EncodeEntry(kind, time_ms, body))},
                                           nullptr};
  std::vector<Payload> results;
  KDB_RETURN_IF_ERROR(group.state->Apply({&committed, 1}, &results));
  KDB_RETURN_IF_ERROR(group.state->Commit());
  return std::string(results.at(0).view());
}

absl::StatusOr<std::string> RestoredCluster::Execute(uint64_t gid, const wire::Op& op) {
  Group& group = groups_.at(gid - 1);
  wire::BatchBuilder batch;
  batch.AddOp(op);
  const uint64_t seq = ++group.seq;
  KDB_ASSIGN_OR_RETURN(const std::string reply,
                       Log(group, kv::EntryKind::kBatch, batch.Finish({group.session, seq, seq})));
  return std::string(wire::DecodeBatchReply(reply).value().results.at(0).reply);
}

absl::Status RestoredCluster::Send(uint64_t gid, const wire::Import& import) {
  const std::string argument = wire::EncodeImport(import);
  wire::Op op;
  op.commands.push_back(
      {import.kind == wire::ImportKind::kOwn ? "kdb.own" : "kdb.import", argument});
  KDB_ASSIGN_OR_RETURN(const std::string reply, Execute(gid, op));
  if (reply.find(wire::kImportLevel) == 1) return absl::UnimplementedError(reply);
  return reply.starts_with("+OK") ? absl::OkStatus() : absl::FailedPreconditionError(reply);
}

absl::StatusOr<SlotDigests> RestoredCluster::Digests() const {
  SlotDigests digests{};
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    KDB_ASSIGN_OR_RETURN(digests[slot],
                         SlotWatch::DigestOf(*groups_[plan_.owners[slot] - 1].engine, slot));
  }
  return digests;
}

absl::StatusOr<std::string> RestoredCluster::Read(const std::vector<std::string>& args,
                                                  uint8_t database) const {
  wire::Op op;
  op.commands.emplace_back(args.begin(), args.end());
  op.databases = {database};
  op.slots.push_back(database == 0 ? shard::SlotOf(args.at(1)) : shard::SlotOfDatabase(database));
  wire::BatchBuilder batch;
  batch.AddOp(op);
  const kv::ShardState& state = *groups_[plan_.owners[op.slots[0]] - 1].state;
  auto log_now = [&state] { return state.applied_log_time_ms(); };
  KDB_ASSIGN_OR_RETURN(const kv::ReadResult read, state.Read(batch.Finish({}), 1, log_now, {}));
  KDB_ASSIGN_OR_RETURN(const wire::BatchReply reply, wire::DecodeBatchReply(read.reply));
  return std::string(reply.results.at(0).reply);
}

absl::StatusOr<std::optional<std::string>> RestoredCluster::Get(const std::string& key) {
  wire::Op op;
  op.commands.push_back({"get", key});
  op.slots.push_back(shard::SlotOf(key));
  KDB_ASSIGN_OR_RETURN(const std::string bytes, Execute(plan_.owners[op.slots[0]], op));
  const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
  if (!reply.has_value() || reply->type == resp::Reply::Type::kError) {
    return absl::InternalError("GET " + key + " got " + bytes);
  }
  if (reply->type == resp::Reply::Type::kNull) return std::optional<std::string>();
  return std::optional<std::string>(reply->text);
}

absl::StatusOr<uint64_t> RestoredCluster::AuditAndCollect() {
  uint64_t open_copies = 0;
  for (Group& group : groups_) {
    KDB_ASSIGN_OR_RETURN(const Leftovers before, AuditPages(*group.engine));
    open_copies += before.open_copies;
    const int64_t later_ms = group.state->applied_log_time_ms() + exec::Limits().copy_lease_ms;
    for (bool more = true; more;) {
      KDB_ASSIGN_OR_RETURN(const std::string next,
                           Log(group, kv::EntryKind::kExpireKeys, {}, later_ms));
      more = !next.empty();
    }
    KDB_ASSIGN_OR_RETURN(const Leftovers after, AuditPages(*group.engine));
    if (after.garbage + after.open_copies > 0) {
      return absl::DataLossError("garbage or an open copy is not collected");
    }
  }
  return open_copies;
}

}  // namespace kdb::sim

#include "pkg/testing/sim/floor/old_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/meta/apply_levels.h"
#include "pkg/meta/catalog_state.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/sim/client.h"
#include "pkg/wal/wal.h"
#include "pkg/wire/batch.h"

namespace kdb::sim {
namespace {

// A term begins with an empty entry. Without it, meta would have two catalogs of version 1.
constexpr char kFirstOldEntry[] = "";
constexpr uint64_t kLongestAbsenceMs = 4000;
// Below kChunkLevel such a value stays in its head, where today's servers would not store it.
constexpr size_t kOldValueBytes = 300;

struct OldCommand {
  std::vector<std::string> args;
  std::string reply;
};

// Returns a write that suits the kind of the key (client.h). Some kinds get none.
std::optional<OldCommand> OldWriteOf(const std::string& key, Random& random) {
  std::string value = fmt::format("[old.{}]", key);
  switch (key[0]) {
    case 'r':
      value.resize(kOldValueBytes, '.');
      return OldCommand{{"set", key, value}, "+OK\r\n"};
    case 'n':
    case 'c':
      return OldCommand{{"incr", key}, ":1\r\n"};
    case 'a':
      return OldCommand{{"append", key, value}, fmt::format(":{}\r\n", value.size())};
    case 't': {
      // The short TTL has run out when the first leader is elected.
      const std::string ttl(random.OneIn(2) ? kOutlivesAll : "50");
      return OldCommand{{"set", key, value, "px", ttl}, "+OK\r\n"};
    }
    default:
      return std::nullopt;
  }
}

std::string OldBatchOf(const OldCommand& command, const wire::BatchHeader& header) {
  wire::Op op;
  op.commands.emplace_back(command.args.begin(), command.args.end());
  op.slots.push_back(shard::SlotOf(command.args[1]));
  wire::BatchBuilder batch;
  batch.AddOp(op);
  return batch.Finish(header);
}

absl::Status WriteOldLog(FileSystem& files, const wal::Options& options,
                         const std::vector<raft::Entry>& entries, raft::Index commit) {
  const std::string dir = datadir::Paths{kDataDir}.log();
  KDB_RETURN_IF_ERROR(CreateDirs(files, dir));
  wal::Recovered recovered;
  KDB_ASSIGN_OR_RETURN(const auto log, wal::Wal::Open(files, dir, options, &recovered));
  KDB_RETURN_IF_ERROR(
      log->Append(entries, raft::HardState{.term = OldCluster::kTerm, .commit = commit}));
  return log->Sync();
}

}  // namespace

OldCluster::OldCluster(World& world) : world_(world), random_(world.scenario.seed + 11) {
  world.old_cluster = this;
}

void OldCluster::PrepareMeta(const ServerGroup& group) {
  // Meta has had about half as many versions as the shard groups.
  const uint32_t version =
      std::clamp(world_.scenario.old_level / 2, meta::kBirthLevel, shard::kFloor.meta - 1);
  metalog::Command command;
  command.mutable_raise_level()->set_level(version);
  WriteLogs(group, {kFirstOldEntry, std::string(meta::EncodeCommand(std::move(command)).view())});
  DrawAbsence(group, version);
}

void OldCluster::StartGroups(const Cluster& cluster, OpLog& log) {
  stands_in_ = false;
  for (const auto& group : cluster.groups()) {
    if (group->gid() == 0) continue;
    for (const auto& server : group->servers()) server->Stop(End::kStop);
    WriteLogs(*group, EntriesOf(group->gid(), log));
    DrawAbsence(*group, world_.scenario.old_level);
    for (const auto& server : group->servers()) server->Start();
  }
  for (const auto& [gid, absence] : absences_) {
    const std::chrono::milliseconds span(random_.Uniform(kLongestAbsenceMs));
    world_.troubles.NoteHindrance(world_.loop.Now() + span);
    world_.loop.After(span, [this, gid = gid] { EndAbsence(gid); });
  }
}

OldCluster::Entries OldCluster::EntriesOf(uint64_t gid, OpLog& log) {
  const int64_t now_ms = kEpochMs + world_.loop.Now() / std::chrono::milliseconds(1);
  Entries entries = {kFirstOldEntry};
  const auto add = [&](kv::EntryKind kind, std::string_view body) {
    entries.push_back(kv::EncodeEntry(kind, now_ms, body));
  };
  const uint32_t version = world_.scenario.old_level;
  if (version > kFirstLevel) add(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(version));
  std::vector<bool> owns(shard::kSlots);
  for (const kv::OwnSlots& own : owned_[gid]) {
    add(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots(own));
    for (const shard::Slot slot : own.slots) owns[slot] = true;
  }
  add(kv::EntryKind::kOpenSession, {});
  wire::BatchHeader header{.session = entries.size()};  // the index of the entry that opened it
  for (const std::string& key : Client::Keys(world_.scenario)) {
    const std::optional<OldCommand> command = OldWriteOf(key, random_);
    if (!command || !owns[shard::SlotOf(key)]) continue;
    header.ack_below = ++header.seq;
    add(kv::EntryKind::kBatch, OldBatchOf(*command, header));
    log.Answer(log.Begin("old", command->args), command->reply);
  }
  return entries;
}

// Every founder has all entries, but it may not know that they are committed.
void OldCluster::WriteLogs(const ServerGroup& group, const Entries& entries) {
  raft::Message append{.type = raft::MessageType::kAppend};
  for (const std::string& data : entries) {
    append.entries.push_back(
        {.index = append.entries.size() + 1, .term = kTerm, .data = Payload(data)});
  }
  wal::Options options = world_.scenario.replica.raft.wal;
  for (const std::string& address : group.birthplaces()) {
    SimServer& server = *world_.HostAt(address);
    options.seed = random_.Next() | 1;
    const raft::Index commit = random_.OneIn(3) ? random_.Uniform(entries.size()) : entries.size();
    const absl::Status written =
        WriteOldLog(server.machine().disk.files(), options, append.entries, commit);
    KDB_CHECK(written.ok(), "{}", written.ToString());
    if (group.gid() == 0 || !world_.scenario.replays_logs()) continue;
    world_.sent_logs.try_emplace(group.gid(), *server.identity().birth).first->second.Note(append);
  }
  if (random_.OneIn(2)) ambushes_[group.gid()] = &group;
}

void OldCluster::DrawAbsence(const ServerGroup& group, uint32_t version) {
  const std::vector<std::string> founders = group.birthplaces();
  if (founders.size() < 3 || random_.OneIn(3)) return;
  SimServer* server = world_.HostAt(founders[random_.Uniform(founders.size())]);
  // Each founder of meta must run to accept its birth.
  const bool is_old = group.gid() == 0 || random_.OneIn(2);
  world_.trace.Note("floor", "{} {}", server->name(), is_old ? "stays old" : "is missing");
  if (is_old) {
    server->StayOld(version);
  } else {
    server->Dismantle();
  }
  absences_[group.gid()] = {.group = &group, .server = server, .is_old = is_old};
}

void OldCluster::EndAbsence(uint64_t gid) {
  const auto found = absences_.extract(gid);
  if (found.empty()) return;
  const auto [group, server, is_old] = found.mapped();
  const SimServer* leader = group->leader();
  if (gid != 0 && leader != nullptr &&
      shard::Supports(gid, leader->member()->feature_version(), shard::kFloor)) {
    ++cases_[is_old ? "raised beside an old member" : "raised without a member"];
  }
  world_.trace.Note("floor", "{} returns", server->name());
  if (is_old) return server->LeaveOldRelease();
  if (!world_.IsRetired(gid)) server->Return();
}

void OldCluster::Finish() {
  ambushes_.clear();
  while (!absences_.empty()) EndAbsence(absences_.begin()->first);
}

void OldCluster::OnRaise(uint64_t gid, testing::EndpointId sender) {
  const auto found = ambushes_.extract(gid);
  if (found.empty()) return;
  ++cases_["crashes during the raise to the floor"];
  const bool all = random_.OneIn(2);
  const End how = random_.OneIn(2) ? End::kKill : End::kPowerOff;
  for (const auto& owned : found.mapped()->servers()) {
    SimServer* server = owned.get();
    if (!all && server->endpoint() != sender) continue;
    const std::chrono::microseconds end(random_.Uniform(5000));
    world_.loop.After(end, [server, how] { server->Stop(how); });
    world_.loop.After(end + std::chrono::milliseconds(1 + random_.Uniform(1000)),
                      [server] { server->Start(); });
  }
}

}  // namespace kdb::sim

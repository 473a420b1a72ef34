#include "pkg/rpc/access.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/check.h"

namespace kdb::rpc {
namespace {

constexpr uint8_t Bit(tls::Role role) { return uint8_t{1} << static_cast<int>(role); }

constexpr uint8_t kKv = Bit(tls::Role::kKv);
constexpr uint8_t kProxy = Bit(tls::Role::kProxy);
constexpr uint8_t kAdmin = Bit(tls::Role::kAdmin);
constexpr uint8_t kBackups = Bit(tls::Role::kBackup) | kAdmin;
// Meta servers count as administrators, so that kdbctl works with their files.
constexpr uint8_t kAdmins = kAdmin | Bit(tls::Role::kMeta);
constexpr uint8_t kEveryone = kKv | kProxy | kAdmins | kBackups;
constexpr uint8_t kPeers = 0x80;  // callers with the server's own role
constexpr bool kAudited = true;

constexpr Rule kMethods[] = {
    {"/kdb.shardpb.Admin/Identify", kEveryone},
    {"/kdb.shardpb.Admin/Status", kEveryone},
    {"/kdb.shardpb.Admin/Query", kEveryone},
    {"/kdb.shardpb.Admin/ListMembers", kEveryone},
    {"/kdb.shardpb.Admin/AcceptBirth", kAdmins | kPeers, kAudited},
    {"/kdb.shardpb.Admin/TransferLeader", kAdmins, kAudited},
    {"/kdb.shardpb.Admin/ChangeMembers", kAdmins, kAudited},
    {"/kdb.shardpb.Admin/OwnSlots", kAdmins, kAudited},
    {"/kdb.shardpb.Admin/SetLogLevel", kAdmins, kAudited},
    {"/kdb.shardpb.Admin/StartHashReport", kAdmins, kAudited},
    {"/kdb.shardpb.Admin/GetHashReport", kAdmins},
    {"/kdb.shardpb.Admin/Compact", kAdmins, kAudited},

    {"/kdb.limitspb.Limits/Get", kAdmins},
    {"/kdb.limitspb.Limits/Set", kAdmins, kAudited},

    // kdbctl recover reads the slots from a mark.
    {"/kdb.backuppb.Source/Mark", kBackups | kAdmins},
    {"/kdb.backuppb.Source/Release", kBackups},
    {"/kdb.backuppb.Source/KeepLog", kBackups},
    {"/kdb.backuppb.Source/ReadLog", kBackups},
    {"/kdb.backuppb.Source/OpenCheckpoint", kBackups, kAudited},
    {"/kdb.backuppb.Source/ReadCheckpoint", kBackups},

    {"/kdb.metapb.Meta/Query", kEveryone},
    {"/kdb.metapb.Meta/Watch", kEveryone},
    {"/kdb.metapb.Meta/ListMembers", kEveryone},
    {"/kdb.metapb.Meta/Report", kKv},
    {"/kdb.metapb.Meta/ReportProxy", kProxy},
    {"/kdb.metapb.Meta/ReportBackup", kBackups | kAdmins},
    {"/kdb.metapb.Meta/ReportArchive", kBackups | kAdmins},
    {"/kdb.metapb.Meta/ReportStandby", kAdmins},
    // Meta allows the role `backup` only the archiver's two steps.
    {"/kdb.metapb.Meta/ChangeRole", kBackups | kAdmins, kAudited},
    {"/kdb.metapb.Meta/ListMoves", kAdmins | kProxy},
    {"/kdb.metapb.Meta/ListWeights", kAdmins | kProxy},
    {"/kdb.metapb.Meta/ListCrossSlot", kAdmins},
    {"/kdb.metapb.Meta/FinalizeUpgrade", kAdmins, kAudited},
    {"/kdb.metapb.Meta/ForgetCommands", kAdmins, kAudited},
    {"/kdb.metapb.Meta/ListUsers", kAdmins | kProxy},
    {"/kdb.metapb.Meta/ChangeUsers", kAdmins | kProxy, kAudited},
    {"/kdb.metapb.Meta/ConfirmUsers", kProxy},
    // Meta refuses these three to proxies if proxy-admin is off.
    {"/kdb.metapb.Meta/Join", kAdmins | kProxy, kAudited},
    {"/kdb.metapb.Meta/Leave", kAdmins | kProxy, kAudited},
    {"/kdb.metapb.Meta/Move", kAdmins | kProxy, kAudited},
    {"/kdb.metapb.Meta/Bootstrap", kAdmins, kAudited},
    {"/kdb.metapb.Meta/Register", kAdmins, kAudited},
    {"/kdb.metapb.Meta/SetGroups", kAdmins, kAudited},
    {"/kdb.metapb.Meta/PlanGroups", kAdmins},
    {"/kdb.metapb.Meta/SetBalance", kAdmins, kAudited},
    {"/kdb.metapb.Meta/CancelMoves", kAdmins, kAudited},
    {"/kdb.metapb.Meta/TransferLeader", kAdmins, kAudited},
    {"/kdb.metapb.Meta/Cordon", kAdmins, kAudited},
    {"/kdb.metapb.Meta/Uncordon", kAdmins, kAudited},
    {"/kdb.metapb.Meta/ChangeMembers", kAdmins, kAudited},

    {"/kdb.gossippb.Gossip/Ask", kEveryone},
    // It can fence the server, so proxies and backups may not use it. The server logs its effect.
    {"/kdb.gossippb.Gossip/Tell", kKv | kAdmins},

    {"/kdb.recoverypb.Recovery/Recover", kAdmins, kAudited},

    {"/kdb.rescuepb.Copies/Inspect", kAdmins},
    {"/kdb.rescuepb.Copies/Fence", kAdmin, kAudited},
    {"/kdb.rescuepb.Rescue/Survey", kAdmins},
    {"/kdb.rescuepb.Rescue/Step", kAdmin, kAudited},
};

constexpr Rule kRaftStream{"the Raft stream", kPeers};
constexpr Rule kSnapshotStream{"the snapshot stream", kPeers};
// Moves and restores send commands, too.
constexpr Rule kCommandStream{"the command stream", kProxy | kKv | kAdmin};
constexpr Rule kPubsubStream{"the pub/sub stream", kProxy};

}  // namespace

std::span<const Rule> MethodRules() { return kMethods; }

const Rule* FindRule(std::string_view method) {
  const Rule* found = std::ranges::find(kMethods, method, &Rule::name);
  return found == std::end(kMethods) ? nullptr : found;
}

const Rule& RuleOf(net::Service service) {
  switch (service) {
    case net::Service::kRaft:
      return kRaftStream;
    case net::Service::kSnapshots:
      return kSnapshotStream;
    case net::Service::kCommands:
      return kCommandStream;
    case net::Service::kPubsub:
      break;
  }
  KDB_CHECK(service == net::Service::kPubsub);
  return kPubsubStream;
}

absl::Status CheckAccess(const Rule* rule, tls::Role caller, tls::Role server) {
  const uint8_t has = Bit(caller) | (caller == server ? kPeers : 0);
  if (rule != nullptr && (rule->roles & has) != 0) return absl::OkStatus();
  return absl::PermissionDeniedError(
      fmt::format("role {} may not use {} at a server of role {}", tls::NameOf(caller),
                  rule == nullptr ? "this unknown method" : rule->name, tls::NameOf(server)));
}

}  // namespace kdb::rpc

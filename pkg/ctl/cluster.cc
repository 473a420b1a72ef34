#include "pkg/ctl/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/moves/move_format.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/ctl/upgrade/upgrade_view.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/leave_group.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_name.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/slot_table.h"
#include "pkg/tls/certificate.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::milliseconds kMemberTimeout{2000};

struct MemberRow {
  uint64_t gid = 0;
  uint64_t id = 0;
  std::string address;
  std::string uuid;
  bool cordoned = false;
  std::optional<shardpb::StatusReply> status = {};
  std::string trouble = {};
  uint64_t lag = 0;  // entries of its own log, or committed by its leader, that it has not applied
  shardpb::MemberStatus seen = {};         // by its leader
  std::set<std::string> second_runs = {};  // their IP addresses, as the members see them
};

// A member that gets no entries has applied all of its own log, so that log says too little.
void FillLags(std::vector<MemberRow>& rows) {
  std::map<uint64_t, uint64_t> committed;  // by gid
  for (const MemberRow& row : rows) {
    if (!row.status || row.status->role() != "leader") continue;
    committed[row.gid] = std::max(committed[row.gid], row.status->commit());
  }
  for (MemberRow& row : rows) {
    if (!row.status) continue;
    const uint64_t goal = std::max(row.status->last_index(), committed[row.gid]);
    row.lag = goal - std::min(goal, row.status->applied());
  }
}

void FillLeadersViews(std::vector<MemberRow>& rows) {
  std::map<std::pair<uint64_t, uint64_t>, shardpb::MemberStatus> seen;  // by gid and id
  for (const MemberRow& row : rows) {
    if (!row.status) continue;
    for (const auto& member : row.status->progress()) seen[{row.gid, member.id()}] = member;
  }
  for (MemberRow& row : rows) row.seen = seen[{row.gid, row.id}];
}

void FillSecondRuns(std::vector<MemberRow>& rows) {
  std::map<std::pair<uint64_t, uint64_t>, std::set<std::string>> hosts;  // by gid and id
  for (const MemberRow& row : rows) {
    if (!row.status) continue;
    for (const auto& run : row.status->second_runs())
      hosts[{row.gid, run.first}].insert(run.second);
  }
  for (MemberRow& row : rows) row.second_runs = hosts[{row.gid, row.id}];
}

std::vector<MemberRow> AskAll(const catalog::Catalog& catalog, const tls::Policy& tls) {
  std::vector<MemberRow> rows;
  std::vector<std::string> addresses;
  auto add = [&](const catalog::Group& group) {
    const auto& cordons = group.cordons();
    for (const catalog::Member& m : group.members()) {
      const bool cordoned = std::any_of(cordons.begin(), cordons.end(),
                                        [&](const auto& c) { return c.member() == m.id(); });
      rows.push_back({group.gid(), m.id(), m.address(), m.uuid(), cordoned});
      addresses.push_back(m.address());
    }
  };
  add(catalog.meta());
  for (const catalog::Group& group : catalog.groups()) add(group);
  auto replies = rpc::AdminClient(tls).Status(addresses, kMemberTimeout);
  for (size_t i = 0; i < rows.size(); ++i) {
    if (!replies[i].ok()) continue;
    // Of a dead member the replacement may answer, at the same address.
    if (replies[i]->uuid() != rows[i].uuid) {
      rows[i].trouble = "a server with another data directory answers at this address";
      continue;
    }
    // Two calls may have promised it to two groups.
    if (replies[i]->member_id() != 0 &&
        (replies[i]->gid() != rows[i].gid || replies[i]->member_id() != rows[i].id)) {
      rows[i].trouble = fmt::format("the server there is member {} of {}", replies[i]->member_id(),
                                    shard::GroupName(replies[i]->gid()));
      continue;
    }
    rows[i].trouble = replies[i]->trouble();
    rows[i].status = *std::move(replies[i]);
  }
  FillLags(rows);
  FillSecondRuns(rows);
  FillLeadersViews(rows);
  return rows;
}

std::string Slots(const shardpb::StatusReply& status) {
  return shard::FormatSlots({status.slots().begin(), status.slots().end()});
}

// A group without slots gets no CONFIG SET, so its hold means nothing.
std::chrono::seconds HoldOf(const shardpb::StatusReply& status) {
  const std::chrono::milliseconds left(status.slots().empty() ? 0 : status.expiry_hold_left_ms());
  return std::chrono::ceil<std::chrono::seconds>(left);
}

std::string HoldLine(const std::vector<MemberRow>& rows) {
  std::vector<uint64_t> gids;
  std::chrono::seconds left = std::chrono::seconds::max();
  for (const MemberRow& row : rows) {
    if (!row.status || row.status->role() != "leader" || HoldOf(*row.status).count() == 0) continue;
    gids.push_back(row.gid);
    left = std::min(left, HoldOf(*row.status));
  }
  if (gids.empty()) return "";
  return fmt::format("expiry is paused in {} for {} more (CONFIG SET expiry-hold)\n",
                     GroupsText(gids), TimeText(left));
}

nlohmann::json ToJson(const MemberRow& row) {
  nlohmann::json json{{"group", row.gid},
                      {"id", row.id},
                      {"address", row.address},
                      {"cordoned", row.cordoned},
                      {"second_runs", row.second_runs},
                      {"sickness", row.seen.sickness()},
                      {"sickness_reason", row.seen.sickness_reason()}};
  if (!row.status.has_value()) {
    json.update({{"role", "unknown"}, {"trouble", row.trouble}});
    return json;
  }
  const shardpb::StatusReply& s = *row.status;
  json.update({{"role", s.role()},
               {"term", s.term()},
               {"leader", s.leader()},
               {"commit", s.commit()},
               {"applied", s.applied()},
               {"lag", row.lag},
               {"keys", s.keys()},
               {"bytes", s.bytes()},
               {"slots", Slots(s)},
               {"expiry_hold_seconds", HoldOf(s).count()},
               {"uuid", s.uuid()},
               {"version", s.version()},
               {"trouble", row.trouble}});
  if (s.has_tls()) {
    const auto& cas = s.tls().ca_fingerprints();
    json["tls"] = {{"mode", s.tls().mode()},
                   {"fingerprint", s.tls().fingerprint()},
                   {"ca_fingerprints", std::vector<std::string>(cas.begin(), cas.end())},
                   {"expires", tls::FormatTime(s.tls().expires_s())}};
  }
  return json;
}

std::string MemberTable(const std::vector<MemberRow>& rows) {
  constexpr const char* kRow = "{:<7}{:<4}{:<{}}{:<11}{:>6}{:>9}{:>10}{:>13}  {}\n";
  size_t width = 22;  // of an address and a blank
  for (const MemberRow& row : rows) width = std::max(width, row.address.size() + 1);
  std::string text = fmt::format(kRow, "GROUP", "ID", "ADDRESS", width, "ROLE", "TERM", "LAG",
                                 "KEYS", "BYTES", "SLOTS");
  for (const MemberRow& row : rows) {
    std::string group = row.gid == 0 ? "meta" : std::to_string(row.gid);
    if (!row.status.has_value()) {
      text +=
          fmt::format(kRow, group, row.id, row.address, width, "unknown", "-", "-", "-", "-", "-");
      continue;
    }
    const shardpb::StatusReply& s = *row.status;
    text += fmt::format(kRow, group, row.id, row.address, width, s.role(), s.term(), row.lag,
                        s.keys(), s.bytes(), row.gid == 0 ? "-" : Slots(s));
  }
  for (const MemberRow& row : rows) {
    if (row.cordoned) {
      text += fmt::format("member {} at {}: cordoned: it leads only while no other member can\n",
                          row.id, row.address);
    }
    if (!row.seen.sickness().empty()) {
      text += fmt::format("member {} at {}: {}: {}\n", row.id, row.address, row.seen.sickness(),
                          row.seen.sickness_reason());
    }
    for (const std::string& host : row.second_runs) {
      text += fmt::format(
          "member {} at {}: a second process at {} claims to be this member, and is ignored: stop "
          "it if it runs on a copy of the disk, or else check DNS and the network\n",
          row.id, row.address, Printable(host));
    }
    if (row.trouble.empty()) continue;
    text += fmt::format("member {} at {}: {}\n", row.id, row.address, row.trouble);
  }
  return text + HoldLine(rows);
}

std::vector<uint64_t> GroupsWithoutLeader(const catalog::Catalog& catalog,
                                          const std::vector<MemberRow>& rows) {
  std::vector<uint64_t> gids;
  for (const catalog::Group& group : catalog.groups()) {
    // This machine may not reach the leader, although the followers do.
    const bool led = std::ranges::any_of(rows, [&](const MemberRow& row) {
      return row.gid == group.gid() && row.status.has_value() && row.status->leader() != 0;
    });
    if (shard::HasJoined(group) && !led) gids.push_back(group.gid());
  }
  return gids;
}

std::string LeaderlessMetaText(const std::vector<MemberRow>& rows) {
  const bool led = std::ranges::any_of(rows, [](const MemberRow& row) {
    return row.gid == 0 && row.status.has_value() && row.status->leader() != 0;
  });
  if (led) return "";
  return "meta has no leader: start its missing members. If a majority is gone for good, recover "
         "meta before any shard group (docs/disaster-recovery.md)\n";
}

// Asks only a leader that has just answered, so that the status of a broken cluster stays quick.
absl::StatusOr<metapb::ListMovesReply> AskMetaLeader(const std::vector<MemberRow>& rows,
                                                     rpc::MetaClient* meta) {
  const bool answers = std::ranges::any_of(rows, [](const MemberRow& row) {
    return row.gid == 0 && row.status.has_value() && row.status->role() == "leader";
  });
  if (meta == nullptr || !answers) return absl::UnavailableError("no leader of meta answers");
  return meta->ListMoves(kMemberTimeout);
}

bool AnyIsUpgraded(const std::vector<MemberRow>& rows) {
  return std::ranges::any_of(rows, [](const MemberRow& row) {
    return row.status.has_value() &&
           shard::Supports(row.gid, row.status->known_apply_level(), shard::kFinalized);
  });
}

// A rescue that is under way must be named in the same command.
std::string LeaderlessText(const catalog::Catalog& catalog, const std::vector<uint64_t>& gids) {
  if (gids.empty()) return "";
  std::vector<uint64_t> lost = AbandonedGroups(catalog);
  lost.insert(lost.end(), gids.begin(), gids.end());
  std::ranges::sort(lost);
  std::string command = OperatorAdviceCommand(catalog);
  if (command.empty()) command = fmt::format("kdbctl rescue {}", fmt::join(lost, ","));
  return fmt::format(
      "no leader in {}: start the missing members. If a majority is gone for good, {} shows what "
      "can be saved (docs/disaster-recovery.md)\n",
      GroupsText(gids), command);
}

nlohmann::json ToJson(const catalog::Catalog& catalog, const catalog::Group& group) {
  nlohmann::json members = nlohmann::json::array(), slots = nlohmann::json::array();
  for (const catalog::Member& m : group.members()) {
    members.push_back({{"id", m.id()}, {"address", m.address()}, {"uuid", m.uuid()}});
  }
  for (const catalog::SlotRange& range : catalog.slots()) {
    if (range.gid() != group.gid()) continue;
    slots.push_back({{"first", range.first()}, {"last", range.last()}, {"epoch", range.epoch()}});
  }
  return {{"gid", group.gid()},
          {"state", catalog::Group::State_Name(group.state())},
          {"leader", group.leader()},
          {"members", members},
          {"slots", slots}};
}

}  // namespace

StatusPages StatusOf(const catalog::Catalog& catalog, const tls::Policy& tls,
                     rpc::MetaClient* meta) {
  const std::vector<MemberRow> rows = AskAll(catalog, tls);
  nlohmann::json json{{"cluster", catalog.cluster_id()},
                      {"catalog_version", catalog.version()},
                      {"members", nlohmann::json::array()}};
  json.update(ScalingJson(catalog));
  json.update(RescuesJson(catalog));
  const std::vector<uint64_t> leaderless = GroupsWithoutLeader(catalog, rows);
  json["without_leader"] = leaderless;
  UpgradeView upgrade = UpgradeViewOf(catalog, AskMetaLeader(rows, meta));
  if (!AnyIsUpgraded(rows)) NoteNoNewMember(upgrade);
  json["upgrade"] = UpgradeJson(upgrade);
  for (const MemberRow& row : rows) json["members"].push_back(ToJson(row));
  return {.text = fmt::format("cluster {}, catalog version {}\n{}{}", catalog.cluster_id(),
                              catalog.version(), MemberTable(rows), ScalingText(catalog)) +
                  (IsUnderWay(upgrade) ? UpgradeText(upgrade) : "") + LeaderlessMetaText(rows) +
                  LeaderlessText(catalog, leaderless) + RescuesText(catalog),
          .json = json.dump(2) + "\n"};
}

bool HasUpgradedMember(const catalog::Catalog& catalog, const tls::Policy& tls) {
  return AnyIsUpgraded(AskAll(catalog, tls));
}

Cluster::Cluster(const ClusterOptions& options)
    : options_(options), meta_(options.ForMeta(), Random(SystemSeed())) {}

absl::Status Cluster::Status() {
  KDB_ASSIGN_OR_RETURN(metapb::QueryReply reply, meta_.Query(options_.timeout));
  const StatusPages status = StatusOf(reply.catalog(), options_.tls, &meta_);
  fmt::print("{}", options_.output == Output::kText ? status.text : status.json);
  return absl::OkStatus();
}

absl::Status Cluster::Query() {
  KDB_ASSIGN_OR_RETURN(metapb::QueryReply reply, meta_.Query(options_.timeout));
  if (options_.output == Output::kJson) {
    nlohmann::json json = nlohmann::json::array();
    for (const catalog::Group& group : reply.catalog().groups()) {
      json.push_back(ToJson(reply.catalog(), group));
    }
    fmt::print("{}\n", json.dump(2));
    return absl::OkStatus();
  }
  for (const catalog::Group& group : reply.catalog().groups()) {
    fmt::print("group {} {}\n", group.gid(), catalog::Group::State_Name(group.state()));
    for (const catalog::Member& m : group.members()) {
      fmt::print("  {} {}{}\n", m.id(), m.address(), m.id() == group.leader() ? " leader" : "");
    }
    for (const catalog::SlotRange& range : reply.catalog().slots()) {
      if (range.gid() == group.gid()) {
        fmt::print("  slots {}-{} epoch {}\n", range.first(), range.last(), range.epoch());
      }
    }
  }
  return absl::OkStatus();
}

absl::Status Cluster::Bootstrap(const std::vector<std::string>& addresses) {
  KDB_ASSIGN_OR_RETURN(std::string cluster, meta_.Bootstrap(addresses, options_.timeout));
  fmt::print("{}\n", options_.output == Output::kJson ? nlohmann::json{{"cluster", cluster}}.dump()
                                                      : "cluster " + cluster);
  return absl::OkStatus();
}

absl::Status Cluster::Register(uint64_t gid, const std::vector<std::string>& addresses) {
  KDB_RETURN_IF_ERROR(meta_.Register(gid, addresses, options_.timeout));
  return Done();
}

absl::Status Cluster::Join(uint64_t gid, const std::vector<std::string>& addresses) {
  KDB_RETURN_IF_ERROR(meta_.Join(gid, addresses, options_.timeout));
  return Done();
}

absl::Status Cluster::Leave(uint64_t gid) {
  KDB_RETURN_IF_ERROR(rpc::LeaveKnownGroup(meta_, gid, options_.timeout));
  return Done();
}

absl::Status Cluster::TransferLeader(uint64_t gid, uint64_t member) {
  KDB_RETURN_IF_ERROR(meta_.TransferLeader(gid, member, options_.timeout));
  return Done();
}

absl::Status Cluster::Cordon(const metapb::CordonRequest& request) {
  KDB_RETURN_IF_ERROR(meta_.Cordon(request, options_.timeout));
  return Done();
}

absl::Status Cluster::Uncordon(const metapb::UncordonRequest& request) {
  KDB_RETURN_IF_ERROR(meta_.Uncordon(request, options_.timeout));
  return Done();
}

absl::Status Cluster::SetLogLevel(const std::string& address, const std::string& level) {
  shardpb::SetLogLevelRequest request;
  request.set_level(level);
  request.set_cluster_id(options_.cluster_id);
  KDB_RETURN_IF_ERROR(
      rpc::AdminClient(options_.tls).SetLogLevel(address, request, options_.timeout));
  return Done();
}

absl::Status Cluster::Done() {
  fmt::print("{}\n", options_.output == Output::kJson ? R"({"ok": true})" : "OK");
  return absl::OkStatus();
}

}  // namespace kdb::ctl

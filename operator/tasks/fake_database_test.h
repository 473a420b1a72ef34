// The servers of a cluster as the operator sees them, for tests.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "operator/tasks/database.h"
#include "operator/tasks/fake_moves_test.h"
#include "operator/tasks/sharing/fake_sharing_test.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::tasks {

// What lies on volumes: it outlives the servers, and each Database that asks them.
struct FakeServers {
  // By address. A server that is not here does not answer.
  std::map<std::string, shardpb::StatusReply> servers;
  catalog::Catalog catalog;
  std::vector<std::string> calls;  // that change something
  absl::Status meta = absl::OkStatus();
  absl::Status meta_leader = absl::OkStatus();
  absl::Status inspecting = absl::OkStatus();
  absl::Status founding = absl::OkStatus();
  absl::Status set_groups = absl::OkStatus();
  absl::Status user_calls = absl::OkStatus();
  metapb::UsersReply unconfirmed = {};  // is added to each list of users
  absl::Status limit_calls = absl::OkStatus();
  absl::Status role_calls = absl::OkStatus();
  std::optional<metapb::StandbyProgress> replayer;  // its last report
  FakeSharing sharing;
  metapb::Plan plan;
  metapb::BalanceStatus balancer;
  std::optional<metapb::UpgradeStatus> upgrade;
  shard::FeatureVersions release = shard::kFinalized;  // of the servers that start from now on
  uint32_t meta_level = shard::kFinalized.meta;
  int64_t log_time_ms = 1'800'000'000'000;  // of the last entry of every member
  uint64_t last_member = 10;  // the id of the member that was added last, in any group
  metapb::ListCrossSlotReply cross_slot;
  std::map<uint64_t, metapb::GroupUsage> usage;
  metapb::MoveProgress progress;  // of every move
  std::vector<rescuepb::ProxyState> proxy_reports;
  std::map<std::string, LoadedCertificates> proxies;  // by the address of the admin port
  std::map<std::string, std::string> metrics;         // the same
  // Whether the server at an address takes a call with these credentials.
  std::function<bool(const std::string&, const tls::Pem&)> admits = [](auto&, auto&) {
    return true;
  };
  // Asked before every change. If it says no, the call fails and changes nothing.
  std::function<bool()> may_write = [] { return true; };

  FakeServers() { cross_slot.set_complete(true); }

  // The servers will run the previous release, in an upgrade that was never finalized.
  void StartBelowFloor() {
    release = shard::kFloor;
    meta_level = release.meta - 1;
  }
  absl::Status Note(std::string call) {
    if (!may_write()) return absl::UnavailableError("no answer");
    calls.push_back(std::move(call));
    return absl::OkStatus();
  }
  void SetUsage(uint64_t gid, uint64_t bytes, uint64_t disk_bytes) {
    metapb::GroupUsage& group = usage[gid];
    group.set_gid(gid);
    group.set_bytes(bytes);
    group.set_disk_bytes(disk_bytes);
    group.set_disk_free_bytes(disk_bytes - bytes);
    group.set_disk_warn_percent(80);
  }
  void SetLeader(uint64_t gid, uint64_t member) {
    for (auto& [address, server] : servers) {
      if (server.gid() != gid || server.member_id() == 0 || server.role() == "quarantined")
        continue;
      server.set_role(server.member_id() == member ? "leader" : "follower");
    }
  }

  void Start(const std::string& address, const std::string& uuid) {
    shardpb::StatusReply& server = servers[address];
    server.set_uuid(uuid);
    server.set_role("passive");
    server.set_version(std::string(release.release));
    server.set_known_apply_level(address.ends_with(":8080") ? release.meta : release.groups);
  }
  // The servers become members 1, 2, ...; the first leads.
  void Born(uint64_t gid, const std::vector<std::string>& addresses, catalog::Group* group) {
    group->set_gid(gid);
    group->set_state(catalog::Group::JOINED);
    for (const std::string& address : addresses) {
      catalog::Member& member = *group->add_members();
      member.set_id(group->members_size());
      member.set_address(address);
      member.set_uuid(servers.at(address).uuid());
      Accept(gid, member);
    }
    for (const std::string& address : addresses) {
      for (const catalog::Member& member : group->members()) {
        servers.at(address).add_progress()->set_id(member.id());
      }
    }
    if (gid != 0) SetUsage(gid, 1000, 1'000'000);
  }
  catalog::Group& GroupOf(uint64_t gid) {
    for (catalog::Group& group : *catalog.mutable_groups()) {
      if (group.gid() == gid) return group;
    }
    return *catalog.mutable_meta();
  }
  // Removes a member, adds the server at an address, or both. The change is complete at once.
  void ChangeMembers(uint64_t gid, uint64_t removed, const std::string& added) {
    auto& members = *GroupOf(gid).mutable_members();
    members.erase(std::remove_if(members.begin(), members.end(),
                                 [&](const auto& member) { return member.id() == removed; }),
                  members.end());
    if (!added.empty()) {
      catalog::Member& member = *members.Add();
      member.set_id(++last_member);
      member.set_address(added);
      member.set_uuid(servers.at(added).uuid());
      Accept(gid, member);
    }
    bool led = false;
    for (auto& [address, server] : servers) {
      if (server.gid() != gid || server.member_id() == 0) continue;
      led |= server.role() == "leader" && server.member_id() != removed;
      server.clear_progress();
      for (const catalog::Member& member : members) server.add_progress()->set_id(member.id());
    }
    if (!led) SetLeader(gid, members.Get(0).id());
  }
  void Accept(uint64_t gid, const catalog::Member& member) {
    shardpb::StatusReply& server = servers.at(member.address());
    server.set_cluster_id(catalog.cluster_id());
    server.set_gid(gid);
    server.set_member_id(member.id());
    server.set_role(member.id() == 1 ? "leader" : "follower");
  }
};

class FakeDatabase final : public Database {
 public:
  explicit FakeDatabase(FakeServers& servers) : servers_(servers) {}

  absl::Status UseTls(const tls::Pem& credentials) override {
    credentials_ = credentials;
    return absl::OkStatus();
  }
  absl::StatusOr<LoadedCertificates> CertificatesOfProxy(const std::string& address) override {
    if (!servers_.proxies.contains(address)) return absl::UnavailableError("no answer");
    return servers_.proxies.at(address);
  }
  absl::StatusOr<std::string> Metrics(const std::string& address) override {
    if (!servers_.metrics.contains(address)) return absl::UnavailableError("no answer");
    return servers_.metrics.at(address);
  }
  std::vector<absl::StatusOr<shardpb::StatusReply>> Status(
      const std::vector<std::string>& addresses) override {
    std::vector<absl::StatusOr<shardpb::StatusReply>> replies;
    for (const std::string& address : addresses) {
      auto it = servers_.servers.find(address);
      if (it == servers_.servers.end() || !servers_.admits(address, credentials_)) {
        replies.emplace_back(absl::UnavailableError("no answer"));
      } else {
        replies.emplace_back(it->second);
      }
    }
    return replies;
  }
  std::vector<absl::StatusOr<rescuepb::ServerState>> Inspect(
      const std::vector<std::string>& addresses) override {
    std::vector<absl::StatusOr<rescuepb::ServerState>> replies;
    for (const auto& status : Status(addresses)) {
      if (!status.ok() || !servers_.inspecting.ok()) {
        replies.emplace_back(status.ok() ? servers_.inspecting : status.status());
        continue;
      }
      rescuepb::ServerState state;
      state.set_uuid(status->uuid());
      state.set_cluster_id(status->cluster_id());
      state.set_gid(status->gid());
      state.set_member_id(status->member_id());
      state.set_quarantined(status->role() == "quarantined");
      state.set_running(status->member_id() != 0 && !state.quarantined());
      for (const auto& member : status->progress()) state.add_voters(member.id());
      state.set_last_term(status->term());
      state.set_last_index(status->last_index());
      state.set_whole_until_ms(servers_.log_time_ms);
      replies.emplace_back(state);
    }
    return replies;
  }
  absl::StatusOr<catalog::Catalog> CachedCatalog(const std::string&) override {
    return servers_.catalog;
  }
  absl::StatusOr<rescuepb::SurveyReply> SurveyRescue() override {
    KDB_RETURN_IF_ERROR(servers_.meta_leader);
    rescuepb::SurveyReply reply;
    *reply.mutable_catalog() = servers_.catalog;
    reply.mutable_proxies()->Add(servers_.proxy_reports.begin(), servers_.proxy_reports.end());
    return reply;
  }
  absl::StatusOr<std::string> Bootstrap(const std::vector<std::string>& addresses) override {
    if (!servers_.founding.ok()) return servers_.founding;
    if (!servers_.catalog.cluster_id().empty()) return servers_.catalog.cluster_id();
    KDB_RETURN_IF_ERROR(servers_.Note("bootstrap"));
    servers_.catalog.set_cluster_id("c" + std::to_string(++clusters_));
    servers_.Born(0, addresses, servers_.catalog.mutable_meta());
    return servers_.catalog.cluster_id();
  }
  absl::StatusOr<catalog::Catalog> Catalog() override {
    if (!servers_.meta.ok()) return servers_.meta;
    servers_.catalog.set_apply_level(servers_.meta_level);
    return servers_.catalog;
  }
  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("join {}", gid)));
    if (FakeMoves(servers_.catalog).IsRetired(gid)) {
      return absl::FailedPreconditionError("ids are never reused");
    }
    servers_.Born(gid, addresses, servers_.catalog.add_groups());
    return absl::OkStatus();
  }
  absl::Status Move(uint64_t gid, const std::vector<uint32_t>& slots) override {
    KDB_RETURN_IF_ERROR(
        servers_.Note(fmt::format("move {} {}-{}", gid, slots.front(), slots.back())));
    FakeMoves(servers_.catalog).Give(gid, slots);
    return absl::OkStatus();
  }
  absl::Status Add(uint64_t gid, const std::string& address) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("add {} {}", gid, address)));
    servers_.ChangeMembers(gid, 0, address);
    return absl::OkStatus();
  }
  absl::Status Replace(uint64_t gid, uint64_t member, const std::string& address) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("replace {} {} {}", gid, member, address)));
    servers_.ChangeMembers(gid, member, address);
    return absl::OkStatus();
  }
  absl::Status Remove(uint64_t gid, uint64_t member) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("remove {} {}", gid, member)));
    servers_.ChangeMembers(gid, member, "");
    return absl::OkStatus();
  }
  absl::Status Cordon(uint64_t gid, uint64_t member, std::chrono::milliseconds) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("cordon {} {}", gid, member)));
    const auto& members = servers_.GroupOf(gid).members();
    servers_.SetLeader(gid, members.Get(members.Get(0).id() == member ? 1 : 0).id());
    return absl::OkStatus();
  }
  absl::Status TransferLeader(uint64_t gid, uint64_t member) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("transfer {} {}", gid, member)));
    servers_.SetLeader(gid, member);
    return absl::OkStatus();
  }
  absl::Status SetGroups(const std::vector<uint64_t>& gids) override {
    KDB_RETURN_IF_ERROR(servers_.set_groups);
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("groups {}", fmt::join(gids, ","))));
    return FakeMoves(servers_.catalog).SetGroups(gids);
  }
  absl::Status Leave(uint64_t gid) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("leave {}", gid)));
    return FakeMoves(servers_.catalog).Leave(gid);
  }
  absl::StatusOr<metapb::ListMovesReply> ListMoves() override {
    KDB_RETURN_IF_ERROR(servers_.meta_leader);
    metapb::ListMovesReply reply;
    *reply.mutable_catalog() = servers_.catalog;
    for (const catalog::Move& move : servers_.catalog.moves()) {
      metapb::MoveView& view = *reply.add_moves();
      *view.mutable_move() = move;
      *view.mutable_progress() = servers_.progress;
    }
    for (const auto& [gid, usage] : servers_.usage) *reply.add_groups() = usage;
    if (servers_.catalog.balance().on()) *reply.mutable_balance() = servers_.balancer;
    if (servers_.upgrade) *reply.mutable_upgrade() = *servers_.upgrade;
    if (servers_.replayer) *reply.mutable_standby() = *servers_.replayer;
    return reply;
  }
  absl::StatusOr<metapb::ListCrossSlotReply> ListCrossSlot() override {
    KDB_RETURN_IF_ERROR(servers_.meta_leader);
    return servers_.cross_slot;
  }
  absl::Status ForgetCommands(const std::vector<std::string>& commands) override {
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("forget {}", fmt::join(commands, ","))));
    servers_.cross_slot.clear_remembered();
    return absl::OkStatus();
  }
  absl::StatusOr<metapb::UsersReply> ListUsers() override {
    KDB_RETURN_IF_ERROR(servers_.user_calls);
    metapb::UsersReply reply;
    *reply.mutable_users() = servers_.catalog.users();
    reply.MergeFrom(servers_.unconfirmed);
    return reply;
  }
  absl::Status ChangeUsers(const std::vector<catalog::UserChange>& changes) override {
    auto& users = *servers_.catalog.mutable_users();
    for (const catalog::UserChange& change : changes) {
      const auto old = std::find_if(users.begin(), users.end(),
                                    [&](const auto& user) { return user.name() == change.name(); });
      if (change.version() != (old == users.end() ? 0 : old->version()) ||
          change.declared_by().empty()) {
        return absl::AlreadyExistsError("another call has changed the user");
      }
      KDB_RETURN_IF_ERROR(
          servers_.Note((change.remove() ? "deluser " : "setuser ") + change.name()));
      if (old != users.end()) users.erase(old);
      if (change.remove()) continue;
      catalog::User& user = *users.Add();
      user.set_name(change.name());
      user.set_rules(change.rules());
      user.set_declared_by(change.declared_by());
      user.set_version(change.version() + 1);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<metapb::Plan> PlanGroups(const std::vector<uint64_t>&) override {
    return servers_.plan;
  }
  absl::Status SetBalance(const metapb::SetBalanceRequest& request) override {
    KDB_RETURN_IF_ERROR(servers_.Note("balance"));
    servers_.sharing.SetBalance(request, &servers_.catalog);
    return absl::OkStatus();
  }
  // The operator only demotes and promotes.
  absl::Status ChangeRole(const catalog::RoleStep& step) override {
    KDB_RETURN_IF_ERROR(servers_.role_calls);
    if (step.has_demote()) {
      KDB_RETURN_IF_ERROR(servers_.Note("demote " + step.demote().successor()));
      servers_.catalog.mutable_demotion()->set_successor(step.demote().successor());
      return absl::OkStatus();
    }
    KDB_RETURN_IF_ERROR(
        servers_.Note("promote " + catalog::Standby::Promotion_Name(step.promote().promotion())));
    servers_.catalog.mutable_standby()->set_promotion(step.promote().promotion());
    servers_.catalog.mutable_standby()->set_allow_stale(step.promote().allow_stale());
    return absl::OkStatus();
  }
  absl::StatusOr<limitspb::Database> GetLimit(const catalog::Catalog&, uint32_t database) override {
    KDB_RETURN_IF_ERROR(servers_.limit_calls);
    return servers_.sharing.Get(database);
  }
  absl::StatusOr<limitspb::SetReply> SetLimit(const catalog::Catalog&,
                                              const limitspb::Change& change) override {
    KDB_RETURN_IF_ERROR(servers_.limit_calls);
    KDB_RETURN_IF_ERROR(servers_.Note(fmt::format("limit {}", change.number())));
    return servers_.sharing.Set(change);
  }

 private:
  inline static int clusters_ = 0;
  FakeServers& servers_;
  tls::Pem credentials_;
};

}  // namespace kdb::tasks

#include "operator/simulation/database.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/shard/database.h"
#include "pkg/shard/goal.h"

namespace kdb::simulation {
namespace {

class SimulatedDatabase final : public tasks::Database {
 public:
  SimulatedDatabase(Servers& servers, std::function<bool()> may_write)
      : servers_(servers), may_write_(std::move(may_write)) {}

  absl::Status UseTls(const tls::Pem&) override { return absl::OkStatus(); }
  absl::StatusOr<tasks::LoadedCertificates> CertificatesOfProxy(const std::string&) override {
    return absl::UnimplementedError("the simulation has no TLS");
  }
  absl::StatusOr<std::string> Metrics(const std::string&) override {
    return absl::UnimplementedError("the simulation has no archive");
  }
  std::vector<absl::StatusOr<shardpb::StatusReply>> Status(
      const std::vector<std::string>& addresses) override {
    std::vector<absl::StatusOr<shardpb::StatusReply>> replies;
    for (const std::string& address : addresses) replies.push_back(servers_.Status(address));
    return replies;
  }
  std::vector<absl::StatusOr<rescuepb::ServerState>> Inspect(
      const std::vector<std::string>& addresses) override {
    std::vector<absl::StatusOr<rescuepb::ServerState>> replies;
    for (const std::string& address : addresses) replies.push_back(servers_.Inspect(address));
    return replies;
  }
  absl::StatusOr<catalog::Catalog> CachedCatalog(const std::string&) override {
    return servers_.catalog;
  }
  absl::StatusOr<std::string> Bootstrap(const std::vector<std::string>& addresses) override {
    if (!may_write_()) return absl::UnavailableError("no answer");
    if (!servers_.MetaAnswers()) KDB_RETURN_IF_ERROR(servers_.Found(0, addresses));
    return Servers::kClusterId;
  }
  absl::StatusOr<catalog::Catalog> Catalog() override {
    if (!servers_.MetaAnswers()) return absl::UnavailableError("no meta server answers");
    if (!servers_.unproven_meta_address.empty()) return absl::UnavailableError("a copy of a disk");
    return servers_.catalog;
  }

  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    return servers_.Found(gid, addresses);
  }
  absl::Status Move(uint64_t gid, const std::vector<uint32_t>& slots) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    servers_.moves.Give(gid, slots);
    return absl::OkStatus();
  }
  absl::Status Add(uint64_t gid, const std::string& address) override {
    return Replace(gid, 0, address);
  }
  absl::Status Replace(uint64_t gid, uint64_t member, const std::string& address) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    return servers_.AddLearner(gid, address, member);
  }
  absl::Status Remove(uint64_t gid, uint64_t member) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    return servers_.Remove(gid, member);
  }
  absl::Status Cordon(uint64_t gid, uint64_t, std::chrono::milliseconds) override {
    return TransferLeader(gid, 0);
  }
  absl::Status TransferLeader(uint64_t gid, uint64_t member) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    return servers_.HandOver(gid, member);
  }
  absl::Status SetGroups(const std::vector<uint64_t>& gids) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    if (servers_.catalog.has_rescue())
      return absl::FailedPreconditionError("a rescue is under way");
    return servers_.moves.SetGroups(gids);
  }
  absl::Status Leave(uint64_t gid) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    return servers_.moves.Leave(gid);
  }

  absl::StatusOr<metapb::ListMovesReply> ListMoves() override {
    KDB_RETURN_IF_ERROR(AskLeader());
    metapb::ListMovesReply reply;
    *reply.mutable_catalog() = servers_.catalog;
    for (const catalog::Group& group : servers_.catalog.groups()) {
      if (!servers_.HasLeader(group.gid())) continue;
      metapb::GroupUsage& usage = *reply.add_groups();
      usage.set_gid(group.gid());
      usage.set_bytes(Servers::kGroupBytes);
      ReportDisk(group, &usage);
      ReportDatabases(&usage);
    }
    return reply;
  }
  absl::StatusOr<metapb::ListCrossSlotReply> ListCrossSlot() override {
    KDB_RETURN_IF_ERROR(AskLeader());
    metapb::ListCrossSlotReply reply;
    reply.set_complete(true);
    for (const std::string& name : servers_.remembered_commands) reply.add_remembered(name);
    return reply;
  }
  absl::Status ForgetCommands(const std::vector<std::string>& names) override {
    KDB_RETURN_IF_ERROR(BeginChange());
    for (const std::string& name : names) servers_.remembered_commands.erase(name);
    return absl::OkStatus();
  }
  absl::StatusOr<metapb::UsersReply> ListUsers() override { return metapb::UsersReply(); }
  absl::Status ChangeUsers(const std::vector<catalog::UserChange>&) override {
    return absl::UnimplementedError("the simulation has no users");
  }
  absl::StatusOr<rescuepb::SurveyReply> SurveyRescue() override {
    KDB_RETURN_IF_ERROR(AskLeader());
    rescuepb::SurveyReply reply;
    *reply.mutable_catalog() = servers_.catalog;
    return reply;
  }
  absl::StatusOr<metapb::Plan> PlanGroups(const std::vector<uint64_t>&) override {
    KDB_RETURN_IF_ERROR(AskLeader());
    return metapb::Plan();  // the model has no weights
  }
  absl::Status SetBalance(const metapb::SetBalanceRequest& request) override {
    // A renewed pause changes nothing, so it must not look like progress.
    const bool changes = request.has_on() || !request.pin().empty() || !request.unpin().empty();
    KDB_RETURN_IF_ERROR(changes ? BeginChange() : AskLeader());
    servers_.sharing.SetBalance(request, &servers_.catalog);
    return absl::OkStatus();
  }
  absl::Status ChangeRole(const catalog::RoleStep&) override {
    return absl::UnimplementedError("the simulation has no archive");
  }
  absl::StatusOr<limitspb::Database> GetLimit(const catalog::Catalog&, uint32_t database) override {
    return servers_.sharing.Get(database);
  }
  absl::StatusOr<limitspb::SetReply> SetLimit(const catalog::Catalog&,
                                              const limitspb::Change& change) override {
    tasks::FakeSharing changed = servers_.sharing;
    KDB_ASSIGN_OR_RETURN(limitspb::SetReply reply, changed.Set(change));
    if (reply.outcome() != limitspb::SetReply::DONE) return reply;
    if (!may_write_()) return absl::UnavailableError("no answer");
    servers_.sharing = std::move(changed);
    return reply;
  }

 private:
  void ReportDatabases(metapb::GroupUsage* usage) const {
    const shard::SlotGroups owners = shard::LayoutOf(servers_.catalog.slots());
    metapb::GroupWeight& weight = *usage->mutable_weight();
    for (const auto& [number, database] : servers_.sharing.databases) {
      if (owners[shard::SlotOfDatabase(static_cast<uint8_t>(number))] != usage->gid()) continue;
      metapb::DatabaseWeight& reported = *weight.add_databases();
      reported.set_database(number);
      reported.mutable_weight()->set_keys(database.keys());
    }
  }
  void ReportDisk(const catalog::Group& group, metapb::GroupUsage* usage) const {
    const auto used = servers_.used_bytes.find(group.gid());
    if (used == servers_.used_bytes.end()) return;
    for (const catalog::Member& member : group.members()) {
      if (member.id() != servers_.groups[group.gid()].leader) continue;
      const uint64_t disk = servers_.disk_bytes[member.address()];
      usage->set_disk_bytes(disk);
      usage->set_disk_free_bytes(disk - std::min(disk, used->second));
      usage->set_disk_warn_percent(85);
    }
  }
  absl::Status AskLeader() const {
    return servers_.HasLeader(0) ? absl::OkStatus() : absl::UnavailableError("meta has no leader");
  }
  absl::Status BeginChange() const {
    KDB_RETURN_IF_ERROR(AskLeader());
    return may_write_() ? absl::OkStatus() : absl::UnavailableError("no answer");
  }

  Servers& servers_;
  const std::function<bool()> may_write_;
};

}  // namespace

std::unique_ptr<tasks::Database> OpenDatabase(Servers& servers, std::function<bool()> may_write) {
  return std::make_unique<SimulatedDatabase>(servers, std::move(may_write));
}

}  // namespace kdb::simulation

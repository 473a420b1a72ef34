#include "operator/tasks/rpc_database.h"

#include <fmt/format.h>

#include <atomic>
#include <utility>

#include "operator/kube/http.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/tls/credentials.h"

namespace kdb::tasks {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kStatusTimeout{2000};
constexpr milliseconds kQueryTimeout{3000};
constexpr milliseconds kChangeTimeout{10'000};

// Returns the value of a label in a line of metrics; empty: there is none.
std::string_view LabelIn(std::string_view line, std::string_view name) {
  const std::string start = fmt::format("{}=\"", name);
  const size_t at = line.find(start);
  if (at == line.npos) return {};
  line.remove_prefix(at + start.size());
  return line.substr(0, line.find('"'));
}

}  // namespace

LoadedCertificates ParseLoadedCertificates(std::string_view metrics) {
  LoadedCertificates loaded;
  for (const std::string_view line : LinesOf(metrics)) {
    if (!line.starts_with("kdb_tls_certificate_info{")) continue;
    const std::string fingerprint(LabelIn(line, "fingerprint"));
    const bool cluster = LabelIn(line, "use") == "cluster";
    if (LabelIn(line, "kind") == "own") {
      (cluster ? loaded.own : loaded.for_clients) = fingerprint;
    } else if (cluster) {
      loaded.authorities.insert(fingerprint);
    }
  }
  return loaded;
}

RpcDatabase::RpcDatabase(const Clock& clock, std::string meta_seed, std::string cluster_id)
    : clock_(clock), meta_seed_(std::move(meta_seed)), cluster_id_(std::move(cluster_id)) {
  Connect({});
}

void RpcDatabase::Connect(const tls::Policy& policy) {
  admin_ = std::make_unique<rpc::AdminClient>(policy);
  copies_ = std::make_unique<rpc::CopiesClient>(policy);
  limits_ = std::make_unique<rpc::LimitsClient>(policy);
  rpc::MetaClientOptions options{.seeds = {meta_seed_}, .cluster_id = cluster_id_};
  options.tls = policy;
  meta_ = std::make_unique<rpc::MetaClient>(std::move(options), Random(SystemSeed()));
}

absl::Status RpcDatabase::UseTls(const tls::Pem& credentials) {
  if (credentials == credentials_) return absl::OkStatus();
  tls::Policy policy;
  if (credentials != tls::Pem()) {
    KDB_ASSIGN_OR_RETURN(auto context, tls::Context::Load(credentials, {.role = tls::Role::kAdmin},
                                                          clock_.WallMillis() / 1000));
    policy = {tls::Mode::kRequire, std::make_shared<tls::Credentials>(std::move(context))};
  }
  Connect(policy);
  credentials_ = credentials;
  return absl::OkStatus();
}

absl::StatusOr<LoadedCertificates> RpcDatabase::CertificatesOfProxy(const std::string& address) {
  KDB_ASSIGN_OR_RETURN(const std::string metrics, Metrics(address));
  return ParseLoadedCertificates(metrics);
}

absl::StatusOr<std::string> RpcDatabase::Metrics(const std::string& address) {
  const std::atomic<bool> stopping = false;
  KDB_ASSIGN_OR_RETURN(const kube::HttpAnswer answer,
                       kube::HttpConnection(stopping).Send(
                           {.url = "http://" + address + "/metrics", .timeout = kStatusTimeout}));
  if (answer.code == 200) return answer.body;
  return absl::UnavailableError(fmt::format("{} answers with status {}", address, answer.code));
}

std::vector<absl::StatusOr<shardpb::StatusReply>> RpcDatabase::Status(
    const std::vector<std::string>& addresses) {
  return admin_->Status(addresses, kStatusTimeout);
}

std::vector<absl::StatusOr<rescuepb::ServerState>> RpcDatabase::Inspect(
    const std::vector<std::string>& addresses) {
  return copies_->Inspect(addresses, kStatusTimeout);
}

absl::StatusOr<catalog::Catalog> RpcDatabase::CachedCatalog(const std::string& address) {
  return admin_->Query(address, kStatusTimeout);
}

absl::StatusOr<std::string> RpcDatabase::Bootstrap(const std::vector<std::string>& addresses) {
  return meta_->Bootstrap(addresses, kChangeTimeout);
}

absl::StatusOr<catalog::Catalog> RpcDatabase::Catalog() {
  KDB_ASSIGN_OR_RETURN(metapb::QueryReply reply, meta_->Query(kQueryTimeout));
  return std::move(*reply.mutable_catalog());
}

absl::Status RpcDatabase::Join(uint64_t gid, const std::vector<std::string>& addresses) {
  return meta_->Join(gid, addresses, kChangeTimeout);
}

absl::Status RpcDatabase::Move(uint64_t gid, const std::vector<uint32_t>& slots) {
  return meta_->Move(gid, slots, kChangeTimeout);
}

absl::Status RpcDatabase::Add(uint64_t gid, const std::string& address) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_add()->set_address(address);
  return meta_->ChangeMembers(request, kChangeTimeout).status();
}

absl::Status RpcDatabase::Replace(uint64_t gid, uint64_t member, const std::string& address) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_replace()->set_id(member);
  request.mutable_replace()->set_address(address);
  return meta_->ChangeMembers(request, kChangeTimeout).status();
}

absl::Status RpcDatabase::Remove(uint64_t gid, uint64_t member) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_remove()->set_id(member);
  return meta_->ChangeMembers(request, kChangeTimeout).status();
}

absl::Status RpcDatabase::Cordon(uint64_t gid, uint64_t member, milliseconds ttl) {
  metapb::CordonRequest request;
  request.set_gid(gid);
  request.set_member(member);
  request.set_ttl_ms(ttl.count());
  return meta_->Cordon(request, kChangeTimeout);
}

absl::Status RpcDatabase::TransferLeader(uint64_t gid, uint64_t member) {
  return meta_->TransferLeader(gid, member, kChangeTimeout);
}

absl::Status RpcDatabase::SetGroups(const std::vector<uint64_t>& gids) {
  return meta_->SetGroups(gids, kChangeTimeout);
}

absl::Status RpcDatabase::Leave(uint64_t gid) { return meta_->Leave(gid, kChangeTimeout); }

absl::StatusOr<metapb::ListMovesReply> RpcDatabase::ListMoves() {
  return meta_->ListMoves(kQueryTimeout);
}

absl::StatusOr<metapb::ListCrossSlotReply> RpcDatabase::ListCrossSlot() {
  return meta_->ListCrossSlot(kQueryTimeout);
}

absl::Status RpcDatabase::ForgetCommands(const std::vector<std::string>& commands) {
  return meta_->ForgetCommands(commands, kQueryTimeout);
}

absl::StatusOr<metapb::UsersReply> RpcDatabase::ListUsers() {
  return meta_->ListUsers(kQueryTimeout);
}

absl::Status RpcDatabase::ChangeUsers(const std::vector<catalog::UserChange>& changes) {
  metapb::ChangeUsersRequest request;
  request.mutable_changes()->Add(changes.begin(), changes.end());
  return meta_->ChangeUsers(request, kChangeTimeout).status();
}

absl::StatusOr<rescuepb::SurveyReply> RpcDatabase::SurveyRescue() {
  return meta_->SurveyRescue(kQueryTimeout);
}

absl::StatusOr<metapb::Plan> RpcDatabase::PlanGroups(const std::vector<uint64_t>& gids) {
  return meta_->PlanGroups(gids, kChangeTimeout);
}

absl::Status RpcDatabase::SetBalance(const metapb::SetBalanceRequest& request) {
  return meta_->SetBalance(request, kQueryTimeout);
}

absl::Status RpcDatabase::ChangeRole(const catalog::RoleStep& step) {
  return meta_->ChangeRole(step, kQueryTimeout).status();
}

absl::StatusOr<limitspb::Database> RpcDatabase::GetLimit(const catalog::Catalog& catalog,
                                                         uint32_t database) {
  return limits_->Get(catalog, database, kStatusTimeout);
}

absl::StatusOr<limitspb::SetReply> RpcDatabase::SetLimit(const catalog::Catalog& catalog,
                                                         const limitspb::Change& change) {
  return limits_->Set(catalog, change, kChangeTimeout);
}

}  // namespace kdb::tasks

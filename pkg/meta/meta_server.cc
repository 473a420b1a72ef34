#include "pkg/meta/meta_server.h"

#include <functional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/meta/meta_replica.h"
#include "pkg/obs/stop_log.h"

namespace kdb::meta {
namespace {

constexpr int kLongCalls = 8;            // Join, Move, Bootstrap, ... at a time
constexpr int kShortCalls = 2;           // Query and Report at a time
constexpr size_t kMaxQueuedCalls = 256;  // waiting for either
constexpr std::chrono::seconds kRelocationBarrier{1};

member::ServerOptions WithKnownLevel(const MetaOptions& options) {
  member::ServerOptions server = options;
  server.member.apply_level = options.known_level;
  return server;
}

}  // namespace

absl::StatusOr<std::unique_ptr<MetaServer>> MetaServer::Start(const MetaOptions& options,
                                                              const member::Environment& env) {
  Random random(env.seed);
  KDB_ASSIGN_OR_RETURN(auto directory,
                       datadir::DataDirectory::Open(env.fs, options.member.data_dir,
                                                    datadir::ServerKind::kMeta, random));
  std::unique_ptr<MetaServer> server(new MetaServer(options, env, std::move(directory), random));
  KDB_RETURN_IF_ERROR(server->Open());
  return server;
}

MetaServer::MetaServer(const MetaOptions& options, const member::Environment& env,
                       std::unique_ptr<datadir::DataDirectory> opened, Random random)
    : MemberServer(WithKnownLevel(options), env, std::move(opened)),
      options_(options),
      reports_(env.clock),
      reconciler_(options.reconciler, log_, hub_, reports_, admin_client(), *reconciling_,
                  env.clock, env.logger, env.metrics),
      operations_(options.operations, log_, hub_, reports_, reconciler_, admin_client(), env.clock),
      probe_(admin_client()),
      founding_(directory(), admin_client(), random,
                [this](const catalog::BirthCertificate& certificate) {
                  return host().AcceptBirth(certificate);
                }),
      admin_service_(directory(), host(), address_check(), hub_, relocation_,
                     options.reconciler.finalize, options.version, env.logger, options.listen.tls),
      long_calls_(kLongCalls, kMaxQueuedCalls),
      short_calls_(kShortCalls, kMaxQueuedCalls),
      meta_service_({founding_, operations_, probe_, log_, hub_, long_calls_, short_calls_,
                     env.metrics, address_check(), relocation_, options.proxy_admin}),
      succession_(env.fs, directory().path(), directory().identity().uuid, hub_, env.logger),
      abandoned_(env.metrics.AddGauge(
          "kdb_abandoned",
          "1 if a disaster recovery has abandoned this member's group, which never serves again")),
      gossip_({.knowledge = [this] { return succession_.knowledge(); },
               .on_catalog = [this](const catalog::Catalog& catalog) { OnGossip(catalog); },
               .on_dialled = std::bind_front(&member::AddressCheck::NoteDialled, &address_check())},
              options.listen.tls, env.logger) {}

absl::Status MetaServer::Open() {
  if (directory().abandoned()) {
    succession_.Resume();
    NoteAbandoned();
  }
  KDB_RETURN_IF_ERROR(ServeProbes());
  KDB_RETURN_IF_ERROR(StartIfBorn());
  gossip_.Start();
  KDB_RETURN_IF_ERROR(Listen(
      {&meta_service_, &admin_service_, &recovery_service_, &rescue_service_, &gossip_.service()}));
  address_check().Start();
  return absl::OkStatus();
}

void MetaServer::OnGossip(const catalog::Catalog& catalog) {
  if (!succession_.Take(catalog) || directory().abandoned()) return;
  host().Fence([this](const absl::Status& fenced) {
    if (fenced.ok()) return NoteAbandoned();
    env().logger->warn("the member is not fenced: {}", std::string(fenced.message()));
  });
}

void MetaServer::NoteAbandoned() {
  abandoned_.Set(1);
  env().logger->warn("{}",
                     datadir::AbandonedAdvice(directory().path(), datadir::ServerKind::kMeta));
}

MetaServer::~MetaServer() {
  obs::StopLog log(env().clock, env().logger);
  gossip_.Stop();
  hub_.Stop(absl::UnavailableError("the meta server is stopping"));
  admin_client().Cancel();
  founding_.Cancel();
  log.Step("the reconciler");
  reconciler_.Stop();
  log.End();
  Stop();
}

absl::StatusOr<std::unique_ptr<member::Replica>> MetaServer::StartReplica(
    const datadir::Identity& identity, const raftnode::Options& raft,
    const member::ReplicaEnvironment& env) {
  return MetaReplica::Start({.raft = raft,
                             .hash_check = options_.hash_check,
                             .known_level = options_.known_level,
                             .born_in_this_process = started_empty_},
                            *identity.birth, identity.self()->id(), env, {log_, hub_});
}

void MetaServer::OnMemberStarted() {
  const datadir::Identity identity = directory().identity();
  reconciler_.Start(*identity.birth, identity.self()->id());
}

std::optional<member::AddressCheck::Place> MetaServer::FindPlace() {
  std::optional<member::AddressCheck::Place> place = MemberServer::FindPlace();
  if (!place) return place;
  const bool relocating = relocation_.under_way();
  // A catalog that is being replayed may lack groups.
  if (relocating && !log_.Barrier(env().clock.Now() + kRelocationBarrier).ok()) {
    place->obstacle = absl::UnavailableError("this meta server has moved, and does not lead yet");
  }
  if (const StatePtr state = hub_.Latest(); state != nullptr) {
    place->catalog = {state, &state->catalog()};
    if (relocating) place->obstacle.Update(relocation_.CheckReports(state->catalog()));
  }
  return place;
}

void MetaServer::OnAddressProven() {
  relocation_.End();
  reconciler_.Kick();
}

}  // namespace kdb::meta

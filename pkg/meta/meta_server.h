// A meta server: a member of the meta group, with the calls that change the catalog.
#pragma once

#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "pkg/member/member_server.h"
#include "pkg/meta/admin_service.h"
#include "pkg/meta/catalog_log.h"
#include "pkg/meta/founding.h"
#include "pkg/meta/meta_service.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/peer_probe.h"
#include "pkg/meta/reconciler.h"
#include "pkg/meta/recovery_service.h"
#include "pkg/meta/relocation.h"
#include "pkg/meta/rescue/rescue_service.h"
#include "pkg/meta/state_hub.h"
#include "pkg/meta/succession.h"
#include "pkg/meta/worker_pool.h"
#include "pkg/rpc/grpc_gossip.h"

namespace kdb::meta {

struct MetaOptions : member::ServerOptions {
  ReconcilerOptions reconciler;
  OperationsOptions operations;
  uint32_t known_level = kApplyLevel;  // lower: it passes for the previous release
  bool proxy_admin = true;             // proxies may join groups, retire them and move slots
};

// Thread-safe.
class MetaServer final : public member::MemberServer {
 public:
  // Returns when the services listen. `env` outlives the server. Errors: FAILED_PRECONDITION (the
  // directory is in use), UNAVAILABLE (the address is), DATA_LOSS (damage, with what to do).
  static absl::StatusOr<std::unique_ptr<MetaServer>> Start(const MetaOptions& options,
                                                           const member::Environment& env);
  // Ends calls with UNAVAILABLE, marks the log cleanly.
  ~MetaServer() override;

 private:
  // `random` is for the cluster's names.
  MetaServer(const MetaOptions& options, const member::Environment& env,
             std::unique_ptr<datadir::DataDirectory> opened, Random random);
  absl::Status Open();
  void OnGossip(const catalog::Catalog& catalog);
  void NoteAbandoned();
  std::optional<member::AddressCheck::Place> FindPlace() override;
  void OnAddressProven() override;

  absl::StatusOr<std::unique_ptr<member::Replica>> StartReplica(
      const datadir::Identity& identity, const raftnode::Options& raft,
      const member::ReplicaEnvironment& env) override;
  void OnMemberStarted() override;
  // UNAVAILABLE: clients go on to another server.
  void OnQuarantined(const absl::Status& why) override {
    hub_.Stop(absl::UnavailableError(why.message()));
  }

  const MetaOptions options_;
  const bool started_empty_ = !directory().identity().birth.has_value();
  StateHub hub_{[this] { return address_check().status(); }};
  CatalogLog log_;
  Reports reports_;
  const std::unique_ptr<Executor> reconciling_ = NewThreadExecutor("reconciler");
  Reconciler reconciler_;
  Operations operations_;
  PeerProbe probe_;
  Founding founding_;
  Relocation relocation_{env().fs, directory().path(), env().logger};
  AdminService admin_service_;
  WorkerPool long_calls_, short_calls_;  // their threads use all of the above
  MetaService meta_service_;
  RecoveryService recovery_service_{operations_, long_calls_};
  RescueService rescue_service_{operations_, long_calls_};
  Succession succession_;
  obs::Gauge& abandoned_;
  rpc::GrpcGossip gossip_;
};

}  // namespace kdb::meta

// The kv server: one replica of one shard group, open to proxies while it runs. It reports to meta
// and follows its catalog.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/base/periodic.h"
#include "pkg/member/member_server.h"
#include "pkg/pubsub/broker_server.h"
#include "pkg/rpc/catalog_watcher.h"
#include "pkg/rpc/grpc_gossip.h"
#include "pkg/rpc/meta_client.h"
#include "pkg/server/admin_service.h"
#include "pkg/server/backup_service.h"
#include "pkg/server/catalog_cache.h"
#include "pkg/server/command_stream.h"
#include "pkg/server/copies/copies_service.h"
#include "pkg/server/kv_replica.h"
#include "pkg/server/limits/limits_service.h"
#include "pkg/server/moves/mover_thread.h"
#include "pkg/server/weights/weigher.h"

namespace kdb::server {

struct KvOptions : member::ServerOptions {
  std::vector<std::string> meta_seeds;  // host:port of meta servers, at least one
  size_t reader_threads = 2;
  size_t prefetch_threads = 32;
  size_t record_cache_bytes = 32 << 20;    // of the engine's write buffer
  size_t key_cache_bytes = 8 << 20;        // of what it knows of the keys in the engine
  size_t value_cache_bytes = 8 << 20;      // of its short values
  size_t max_in_flight_bytes = 256 << 20;  // of large requests, and again of large replies
  kv::ShardOptions shard;
  MoverOptions mover;
};

// Thread-safe.
class KvServer final : public member::MemberServer {
 public:
  // Listens, and serves if the directory was born; in quarantine (pkg/datadir/quarantine.h) it only
  // says so. INVALID_ARGUMENT: no meta server is named. FAILED_PRECONDITION: the directory is in
  // use. DATA_LOSS: part of it is missing, or does not fit the rest. `env` outlives the server.
  static absl::StatusOr<std::unique_ptr<KvServer>> Start(const KvOptions& options,
                                                         const member::Environment& env);
  // Hands leadership over if it can, marks the log cleanly, stops.
  ~KvServer() override;

 private:
  KvServer(const KvOptions& options, const member::Environment& env,
           std::unique_ptr<datadir::DataDirectory> opened);
  absl::Status Open();

  absl::StatusOr<std::unique_ptr<storage::Engine>> OpenEngine(const std::string& dir) override;
  absl::StatusOr<std::unique_ptr<member::Replica>> StartReplica(
      const datadir::Identity& identity, const raftnode::Options& raft,
      const member::ReplicaEnvironment& env) override;
  void OnMemberStarted() override;
  void OnMemberStopping() override;

  std::optional<member::AddressCheck::Place> FindPlace() override;
  void OnAddressProven() override;

  bool MayReport(member::GroupMember& member);
  rpc::GossipHost ForGossip();
  void StartMetaClients();
  void OnCatalog(const catalog::Catalog& catalog);
  void FollowCatalog();
  void Report();
  void Weigh(const kv::ShardState& state, bool replaying, metapb::ReportRequest& report);

  const KvOptions options_;
  CatalogCache catalog_;
  AdminService admin_service_;
  BackupService backup_service_;
  LimitsService limits_service_{host()};
  CommandService commands_;
  pubsub::BrokerServer pubsub_;
  std::vector<std::unique_ptr<Executor>> readers_;
  std::vector<std::unique_ptr<Executor>> prefetch_threads_;
  storage::DiskGauge disk_gauge_{env().clock};
  kv::LoadMeter load_{env().clock};
  Weigher weigher_{env().clock, load_, env().metrics};  // these two are used on reporter_
  bool weighing_fails_ = false;
  const std::unique_ptr<Executor> buffer_writer_ = NewThreadExecutor("write-buffer");
  const std::unique_ptr<Executor> limits_thread_ = NewThreadExecutor("limits");

  std::unique_ptr<rpc::MetaClient> meta_;
  const std::unique_ptr<Executor> reporter_ = NewThreadExecutor("report");
  GatedExecutor urgent_reports_{*reporter_};
  CopiesService copies_service_;
  MoverThread mover_;
  Mutex mover_catalog_mu_;  // the mover gets the newest catalog last
  std::unique_ptr<Periodic> report_;
  std::unique_ptr<rpc::CatalogWatcher> watcher_;
  rpc::GrpcGossip gossip_{ForGossip(), options_.listen.tls, env().logger};
};

}  // namespace kdb::server

// A member of a shard group: server::KvReplica, and what server::KvServer does beside it.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "pkg/server/catalog_cache.h"
#include "pkg/server/kv_replica.h"
#include "pkg/server/moves/mover.h"
#include "pkg/testing/sim/broker_stream.h"
#include "pkg/testing/sim/catalog_follower.h"
#include "pkg/testing/sim/drawn/own_settings.h"
#include "pkg/testing/sim/returns/sim_gossip.h"
#include "pkg/testing/sim/signal_broker.h"
#include "pkg/testing/sim/sim_member.h"
#include "pkg/testing/sim/stream_links.h"

namespace kdb::sim {

// As SimMember says.
class KvMember final : public SimMember {
 public:
  KvMember(const MemberServices& services, const datadir::Identity& identity);
  ~KvMember() override;

  server::KvReplica& replica() { return *replica_; }
  // Only in scenarios with moves.
  SimBroker& broker() { return broker_.value(); }
  // Only in scenarios with queues.
  SignalBroker& signals() { return signals_.value(); }
  // The member's role or term has changed.
  void OnLeadership();
  // A call from meta names meta's feature version.
  void NoteMetaLevel(uint32_t level);
  void BreakMoverLinks(const std::string& why) { links_.Break(why); }
  uint32_t feature_version() const override { return replica_->apply_level(); }
  absl::StatusOr<std::optional<catalog::Catalog>> NewerCatalog(uint64_t version) override;

 private:
  std::unique_ptr<storage::Engine> OpenEngine(storage::Engine& disk) override;
  absl::StatusOr<std::unique_ptr<member::Replica>> StartReplica(
      const raftnode::Options& raft, const member::ReplicaEnvironment& env) override;
  std::unique_ptr<storage::Engine> MakeCold(std::unique_ptr<storage::Engine> engine);
  void OnCatalog(const catalog::Catalog& catalog);
  void TellReplica(const catalog::Catalog& catalog);
  void StartGossip();
  void StartMover();
  void TellMover();
  // To meta's leader, while this member leads.
  void Report();

  const OwnSettings own_;
  storage::DiskGauge disk_gauge_{machine().clock};
  std::unique_ptr<Periodic> cooling_;
  server::KvReplica* replica_ = nullptr;  // SimMember's
  server::CatalogCache catalog_;
  std::unique_ptr<CatalogFollower> follower_;
  std::optional<SimGossip> gossip_;
  std::unique_ptr<Periodic> report_;
  StreamLinks links_;
  std::unique_ptr<server::Mover> mover_;
  std::vector<metapb::MoveReport> moves_;  // as the mover reported them last
  std::optional<SimBroker> broker_;
  std::optional<SignalBroker> signals_;
};

}  // namespace kdb::sim

// A member of the meta group: meta::MetaReplica, and what meta::MetaServer does beside it.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/meta/catalog_log.h"
#include "pkg/meta/meta_replica.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/reconciler.h"
#include "pkg/meta/state_hub.h"
#include "pkg/meta/succession.h"
#include "pkg/testing/lockstep_executor.h"
#include "pkg/testing/sim/returns/sim_gossip.h"
#include "pkg/testing/sim/sim_admin.h"
#include "pkg/testing/sim/sim_member.h"

namespace kdb::sim {

// A call of the Meta service.
using MetaCall = std::function<absl::Status(meta::Operations&, SteadyTime deadline)>;
using MetaAnswer = std::function<void(absl::Status)>;

// As SimMember says.
class MetaMember final : public SimMember {
 public:
  MetaMember(const MemberServices& services, const datadir::Identity& identity);
  ~MetaMember() override;

  uint32_t feature_version() const override { return state()->catalog().apply_level(); }
  absl::StatusOr<std::optional<catalog::Catalog>> NewerCatalog(uint64_t version) override;
  // As applied here.
  meta::StatePtr state() const { return hub_.Latest(); }
  // Only a call that Serve runs may wait for it.
  meta::CatalogLog& log() { return log_; }
  // On one of its threads for calls, which may take a while.
  void Serve(MetaCall call, MetaAnswer answer);

 private:
  class Witness;

  absl::StatusOr<std::unique_ptr<member::Replica>> StartReplica(
      const raftnode::Options& raft, const member::ReplicaEnvironment& env) override;

  meta::StateHub hub_;
  const std::shared_ptr<Witness> witness_;
  meta::CatalogLog log_;
  meta::Reports reports_;
  SimAdmin admin_;
  testing::LockstepExecutor reconciling_;
  meta::Reconciler reconciler_;
  meta::Operations operations_;
  std::deque<testing::LockstepExecutor> calls_;
  meta::Succession succession_;
  std::optional<SimGossip> gossip_;
};

// True if the call may succeed when it is repeated, perhaps at another server.
bool MayRepeat(const absl::Status& status);

// Asks all of these meta servers at once, where a client would go from one to the next until it
// finds the leader: others refuse. `answer` hears each.
void CallMeta(World& world, testing::EndpointId caller, const std::vector<std::string>& servers,
              const MetaCall& call, const MetaAnswer& answer);

}  // namespace kdb::sim

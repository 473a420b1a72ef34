#include "pkg/testing/sim/meta_member.h"

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/rpc/refusals.h"
#include "pkg/testing/sim/server_call.h"

namespace kdb::sim {
namespace {

// Much shorter than in servers, so that groups with the sessions of dead proxies leave within a
// run.
constexpr std::chrono::seconds kSessionGrace{3};
constexpr std::chrono::milliseconds kCallLimit{2000};

}  // namespace

// Sees every catalog that this member has.
class MetaMember::Witness final : public meta::StateHub::Subscriber {
 public:
  Witness(World& world, const meta::StateHub& hub) : world_(world), hub_(hub) {}

  void OnChange() override {
    const meta::StatePtr state = hub_.Latest();
    if (state == nullptr || meta::AwaitsRecovery(*state)) return;
    const catalog::Catalog& catalog = state->catalog();
    KDB_CHECK(version_ <= catalog.version(), "catalog {} after {}", catalog.version(), version_);
    version_ = catalog.version();
    world_.SeenCatalog(catalog);
  }

 private:
  World& world_;
  const meta::StateHub& hub_;
  uint64_t version_ = 0;
};

MetaMember::MetaMember(const MemberServices& services, const datadir::Identity& identity)
    : SimMember(services, identity),
      witness_(std::make_shared<Witness>(world(), hub_)),
      reports_(machine().clock, kSessionGrace),
      admin_(world(), machine().endpoint(), machine().clock),
      reconciling_(machine().thread(SimMachine::kBackground), machine().clock),
      reconciler_(
          {.balance = world().balancer, .finalize = {.after = world().scenario.finalize_after}},
          log_, hub_, reports_, admin_, reconciling_, machine().clock, services_.logger,
          machine().metrics),
      operations_({}, log_, hub_, reports_, reconciler_, admin_, machine().clock),
      succession_(machine().disk.files(), kDataDir, identity.uuid, hub_, services_.logger) {
  hub_.Subscribe(witness_);
  for (int i = 0; i < world().scenario.meta_threads; ++i) {
    calls_.emplace_back(*machine().workers()[i % 2], machine().clock);
  }
}

MetaMember::~MetaMember() {
  // First what blocks, and nothing of it gets out any more.
  admin_.Cancel();
  hub_.Stop(absl::UnavailableError("the meta server is stopping"));
  reconciling_.Stop();
  for (testing::LockstepExecutor& thread : calls_) thread.Stop();
  Close();
}

absl::StatusOr<std::unique_ptr<member::Replica>> MetaMember::StartReplica(
    const raftnode::Options& raft, const member::ReplicaEnvironment& env) {
  // A founder that restarts before the first raise can leave a new cluster unfinalized. Only runs
  // with rollbacks wait for a finalization, so the others hide that restart.
  const bool born_here =
      world().old_cluster == nullptr && (services_.started_empty || !world().scenario.rollbacks);
  const meta::MetaReplicaOptions options{.raft = raft,
                                         .hash_check = world().scenario.replica.hash_check,
                                         .known_level = services_.apply_level,
                                         .born_in_this_process = born_here};
  KDB_ASSIGN_OR_RETURN(auto replica, meta::MetaReplica::Start(options, birth_, self_.id, env,
                                                              {.log = log_, .hub = hub_}));
  reconciler_.Start(birth_, self_.id);
  if (replica->fenced()) succession_.Resume();
  if (world().scenario.returns) {
    const auto on_catalog = [this](const catalog::Catalog& catalog) {
      if (succession_.Take(catalog)) services_.fence();
    };
    gossip_.emplace(world(), machine().endpoint(),
                    rpc::GossipHost{.knowledge = [this] { return succession_.knowledge(); },
                                    .on_catalog = on_catalog},
                    services_.logger);
  }
  return replica;
}

absl::StatusOr<std::optional<catalog::Catalog>> MetaMember::NewerCatalog(uint64_t version) {
  KDB_RETURN_IF_ERROR(hub_.stopped());
  KDB_RETURN_IF_ERROR(meta::CheckHasCatalog(*state()));
  if (state()->catalog().version() > version) return state()->catalog();
  KDB_RETURN_IF_ERROR(hub_.behind());
  return std::nullopt;
}

void MetaMember::Serve(MetaCall call, MetaAnswer answer) {
  auto thread = std::find_if(calls_.begin(), calls_.end(), [](const auto& t) { return t.idle(); });
  if (thread == calls_.end()) return answer(absl::ResourceExhaustedError("too many calls"));
  thread->Post([this, call = std::move(call), answer = std::move(answer)] {
    answer(call(operations_, machine().clock.Now() + kCallLimit));
  });
}

bool MayRepeat(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsCancelled(status) || absl::IsResourceExhausted(status) ||
         !rpc::LeaderOf(status).empty();
}

void CallMeta(World& world, testing::EndpointId caller, const std::vector<std::string>& servers,
              const MetaCall& call, const MetaAnswer& answer) {
  auto serve = [call](SimServer& server, MetaAnswer done) {
    if (server.meta() == nullptr) return done(absl::UnavailableError("not bootstrapped"));
    server.meta()->Serve(call, std::move(done));
  };
  for (const std::string& address : servers) {
    CallServer<absl::Status>(world, caller, address, serve, answer);
  }
}

}  // namespace kdb::sim

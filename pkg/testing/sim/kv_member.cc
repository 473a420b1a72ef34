#include "pkg/testing/sim/kv_member.h"

#include "pkg/base/status.h"
#include "pkg/server/copies/knowledge.h"
#include "pkg/storage/write_buffer.h"
#include "pkg/testing/engine/cold_engine.h"
#include "pkg/testing/sim/meta_member.h"
#include "pkg/testing/sim/pop_watch.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kReportEvery{1000};
constexpr std::chrono::milliseconds kCoolEvery{50};

}  // namespace

KvMember::KvMember(const MemberServices& services, const datadir::Identity& identity)
    : SimMember(services, identity),
      own_(OwnSettings::Draw(world().scenario, world().loop.random())),
      catalog_(machine().disk.files(), datadir::Paths{kDataDir}.catalog(), services_.logger,
               self_.cluster_id),
      links_(world(), machine().endpoint(), machine().thread(SimMachine::kMover),
             StreamLinks::User::kMover) {
  machine().thread(SimMachine::kApply).SetLatency({}, own_.apply_delay);
  if (world().scenario.replays_logs()) world().sent_logs.try_emplace(self_.gid, birth_);
}

KvMember::~KvMember() {
  mover_.reset();
  cooling_.reset();
  Close();
}

std::unique_ptr<storage::Engine> KvMember::OpenEngine(storage::Engine& disk) {
  auto engine = storage::NewBufferedEngine(SimMember::OpenEngine(disk),
                                           {.bytes = own_.buffer_bytes,
                                            .key_bytes = own_.key_cache_bytes,
                                            .value_bytes = own_.value_cache_bytes,
                                            .key_ranges = kv::ShardState::KeyRanges(),
                                            .value_ranges = kv::ShardState::ValueRanges()},
                                           machine().thread(SimMachine::kBackground));
  if (world().scenario.cold) engine = MakeCold(std::move(engine));
  if (world().scenario.queues) engine = WatchPops(world().elements, std::move(engine));
  if (!world().scenario.shares_slots() && !world().scenario.backups) return engine;
  return std::make_unique<SlotWatchedEngine>(world().slots, self_.gid, std::move(engine));
}

std::unique_ptr<storage::Engine> KvMember::MakeCold(std::unique_ptr<storage::Engine> engine) {
  auto cold = std::make_unique<storage::ColdEngine>(std::move(engine));
  cold->starts_reads = self_.id % 2 == 1;
  cold->read_disk = [this] {
    disk_gauge_.NoteWait(std::chrono::milliseconds(1));
    return absl::OkStatus();
  };
  cooling_ = std::make_unique<Periodic>(machine().thread(SimMachine::kBackground), kCoolEvery,
                                        [this, cache = cold.get()] {
                                          cache->DropCache();
                                          if (!world().loop.random().OneIn(4)) return;
                                          while (disk_gauge_.slow()) disk_gauge_.NoteNoWait();
                                        });
  return cold;
}

absl::StatusOr<std::unique_ptr<member::Replica>> KvMember::StartReplica(
    const raftnode::Options& raft, const member::ReplicaEnvironment& env) {
  server::KvReplicaOptions options = own_.replica;
  options.raft = raft;
  options.raft.log_cache_bytes = own_.replica.raft.log_cache_bytes;
  options.raft.lease_reads = own_.replica.raft.lease_reads;
  // These options decide results, and a restore replays the log with those of real servers.
  if (world().scenario.backups || world().scenario.rescue) options.shard.rules = {};
  options.shard.local.known_apply_level = services_.apply_level;
  options.boot_id = machine().power_losses;
  options.disk = &disk_gauge_;
  options.prefetch_threads = machine().workers();
  if (world().scenario.limits) options.limits_thread = &machine().thread(SimMachine::kBackground);
  if (world().scenario.queues) {
    signals_.emplace(machine().thread(SimMachine::kBackground),
                     [this] { return replica_->LeaderAddress(); });
    options.awaited = &signals_->feeds().broker().awaited();
  }
  KDB_ASSIGN_OR_RETURN(
      auto replica, server::KvReplica::Start(options, birth_, self_.id, env, machine().workers()));
  replica_ = replica.get();
  TellReplica(catalog_.Get());
  follower_ = std::make_unique<CatalogFollower>(
      world(), machine().endpoint(), [this](const auto& catalog) { OnCatalog(catalog); });
  report_ = std::make_unique<Periodic>(machine().thread(SimMachine::kBackground), kReportEvery,
                                       [this] { Report(); });
  if (world().scenario.returns) StartGossip();
  // The mover also settles loans.
  if (world().scenario.moves || world().scenario.rescue ||
      (world().scenario.rounds && world().scenario.shards > 1)) {
    StartMover();
  }
  if (world().scenario.moves) broker_.emplace(machine().thread(SimMachine::kBackground));
  if (world().scenario.queues) replica_->state().SetMessageListener(&*signals_);
  return replica;
}

void KvMember::OnLeadership() {
  if (signals_.has_value()) signals_->SetLeading(leads() ? group().leadership().term : 0);
}

void KvMember::OnCatalog(const catalog::Catalog& catalog) {
  if (!catalog_.Update(catalog)) return;
  TellMover();
  TellReplica(catalog);
  if (world().scenario.rescue) services_.on_catalog(catalog);
}

// Most runs pass on only the feature version and the role, so that late imports reach the rules of
// apply.
void KvMember::TellReplica(const catalog::Catalog& catalog) {
  if (world().scenario.rescue || world().scenario.rollbacks)
    return replica_->FollowCatalog(catalog);
  catalog::Catalog bare;
  bare.set_apply_level(catalog.apply_level());
  if (catalog.has_demotion()) *bare.mutable_demotion() = catalog.demotion();
  bare.set_reopened(catalog.reopened());
  replica_->FollowCatalog(bare);
}

void KvMember::NoteMetaLevel(uint32_t level) {
  if (level > catalog_.Get().apply_level()) replica_->NoteMetaLevel(level);
}

void KvMember::StartGossip() {
  replica_->group().OnFencedPeer(services_.fence);
  const auto knowledge = [this] {
    return server::KnowledgeOf({.uuid = self_.uuid, .birth = birth_}, replica_->fenced(), catalog_,
                               &replica_->group(), world().meta_seeds);
  };
  gossip_.emplace(
      world(), machine().endpoint(),
      rpc::GossipHost{.knowledge = knowledge,
                      .on_catalog = [this](const auto& news) { follower_->Offer(news); },
                      .on_fenced_peer = services_.fence},
      services_.logger);
}

// A member that stops drops the tasks of its machine, so they may refer to it.
void KvMember::StartMover() {
  const auto on_report = [this](std::vector<metapb::MoveReport> moves, bool urgent) {
    moves_ = std::move(moves);
    if (urgent) machine().thread(SimMachine::kBackground).Post([this] { Report(); });
  };
  mover_ = std::make_unique<server::Mover>(
      world().scenario.mover, server::Mover::Parts{.gid = self_.gid,
                                                   .source = *replica_,
                                                   .links = links_,
                                                   .executor = machine().thread(SimMachine::kMover),
                                                   .clock = machine().clock,
                                                   .metrics = machine().metrics,
                                                   .logger = services_.logger,
                                                   .seed = world().loop.random().Next(),
                                                   .on_report = on_report});
  TellMover();
}

void KvMember::TellMover() {
  if (mover_ == nullptr) return;
  machine().thread(SimMachine::kMover).Post([this] { mover_->SetCatalog(catalog_.Get()); });
}

absl::StatusOr<std::optional<catalog::Catalog>> KvMember::NewerCatalog(uint64_t version) {
  catalog::Catalog catalog = catalog_.Get();
  if (catalog.version() <= version) return std::nullopt;
  return catalog;
}

void KvMember::Report() {
  if (!replica_->leads()) return;
  const raft::RaftStatus status = node().Status();
  world().Watch(machine().endpoint(), self_.gid, self_.id).Observed(status);
  if (status.commit < status.term_start) return;
  metapb::ReportRequest report;
  report.set_cluster_id(self_.cluster_id);
  report.set_gid(self_.gid);
  report.set_leader(self_.id);
  report.set_term(status.term);
  report.set_applied(status.applied);
  replica_->FillReport(report);
  if (world().weigh) world().weigh(report);
  report.mutable_moves()->Assign(moves_.begin(), moves_.end());
  const raftnode::Membership membership = group().membership();
  report.set_members_index(membership.index);
  for (const auto& [_, member] : membership.members) *report.add_members() = member;
  world().reports.Add(report.ByteSizeLong());
  // Once a second anyway: the outcome does not matter.
  CallMeta(
      world(), machine().endpoint(), follower_->meta_servers(),
      [report](auto& meta, SteadyTime deadline) { return meta.Report(report, deadline).status(); },
      [](const absl::Status&) {});
}

}  // namespace kdb::sim

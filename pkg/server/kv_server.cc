#include "pkg/server/kv_server.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <thread>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/obs/stop_log.h"
#include "pkg/rpc/generation.h"
#include "pkg/server/anchors/anchor_file.h"
#include "pkg/server/copies/knowledge.h"
#include "pkg/storage/write_buffer.h"

namespace kdb::server {
namespace {

constexpr std::chrono::milliseconds kReportEvery{1000};

std::string ClusterOf(const datadir::Identity& identity) {
  return identity.birth ? identity.birth->cluster_id() : "";
}

// A random id makes each start of the member count as a reboot.
uint64_t BootId(const member::ReplicaEnvironment& env) {
  const absl::StatusOr<uint64_t> id = ReadBootId(env.fs);
  if (id.ok()) return *id;
  env.logger->warn("the boot id is unknown, so the wall clock measures the time of a restart: {}",
                   id.status().ToString());
  return Random(env.seed).Next();
}

// The other members are told what the state knows.
member::ServerOptions WithLevel(const KvOptions& options) {
  member::ServerOptions server = options;
  server.member.apply_level = options.shard.local.known_apply_level;
  return server;
}

// Otherwise a cached read queues for the processor behind dozens of prefetch threads. On Linux,
// each thread has its own nice value.
void LowerPriority(const obs::Logger& logger) {
  constexpr int kNiceness = 10;
  errno = 0;
  if (nice(kNiceness) == -1 && errno != 0) {
    logger->warn("cannot lower the priority of a prefetch thread: errno {}", errno);
  }
}

// On a busy machine, a thread of low priority waits long for a processor. Ending such threads one
// by one would add up those waits.
void EndTogether(std::vector<std::unique_ptr<Executor>> threads) {
  std::vector<std::jthread> joiners;
  joiners.reserve(threads.size());
  for (auto& thread : threads) joiners.emplace_back([&thread] { thread.reset(); });
}

std::vector<Executor*> Borrowed(const std::vector<std::unique_ptr<Executor>>& threads) {
  std::vector<Executor*> borrowed;
  borrowed.reserve(threads.size());
  for (const auto& thread : threads) borrowed.push_back(thread.get());
  return borrowed;
}

}  // namespace

absl::StatusOr<std::unique_ptr<KvServer>> KvServer::Start(const KvOptions& options,
                                                          const member::Environment& env) {
  if (options.meta_seeds.empty()) {
    return absl::InvalidArgumentError(
        "--meta is required: host:port of the meta servers, comma-separated");
  }
  Random random(env.seed);
  KDB_ASSIGN_OR_RETURN(auto directory,
                       datadir::DataDirectory::Open(env.fs, options.member.data_dir,
                                                    datadir::ServerKind::kKv, random));
  std::unique_ptr<KvServer> server(new KvServer(options, env, std::move(directory)));
  KDB_RETURN_IF_ERROR(server->Open());
  return server;
}

KvServer::KvServer(const KvOptions& options, const member::Environment& env,
                   std::unique_ptr<datadir::DataDirectory> opened)
    : MemberServer(WithLevel(options), env, std::move(opened)),
      options_(options),
      catalog_(env.fs, datadir::Paths{directory().path()}.catalog(), env.logger,
               ClusterOf(directory().identity())),
      admin_service_(directory(), host(), address_check(), catalog_, options.version, env.logger,
                     options.listen.tls),
      backup_service_(host(), snapshots(), env.fs, directory()),
      commands_(loop(), env.clock, options.max_in_flight_bytes, env.metrics),
      pubsub_(loop(), env.metrics),
      meta_(std::make_unique<rpc::MetaClient>(
          rpc::MetaClientOptions{.seeds = options.meta_seeds, .tls = options.listen.tls},
          Random(SystemSeed()))),
      copies_service_({.directory = directory(),
                       .host = host(),
                       .env = env,
                       .executor = *reporter_,
                       .disk_warn_percent = options.member.raft.disk.warn_percent}),
      mover_(options.mover, env, options.listen.tls, [this] {
        if (reporter_->Backlog() == 0) urgent_reports_.Post([this] { Report(); });
      }) {
  for (size_t i = 0; i < options.reader_threads; ++i) {
    readers_.push_back(NewThreadExecutor(fmt::format("read-{}", i)));
  }
  for (size_t i = 0; i < options.prefetch_threads; ++i) {
    prefetch_threads_.push_back(NewThreadExecutor(fmt::format("prefetch-{}", i)));
    prefetch_threads_.back()->Post([logger = env.logger] { LowerPriority(logger); });
  }
}

absl::Status KvServer::Open() {
  KDB_RETURN_IF_ERROR(copies_service_.FenceBeforeStart(catalog_.Get()));
  KDB_RETURN_IF_ERROR(ServeProbes());
  auto commands = [this](auto connection) {
    return commands_.Open(std::move(connection), !directory().Quarantined().ok());
  };
  auto pubsub = [this](auto connection) { return pubsub_.Open(std::move(connection)); };
  KDB_RETURN_IF_ERROR(Listen(
      {&admin_service_, &backup_service_, &copies_service_, &limits_service_, &gossip_.service()},
      {{net::Service::kCommands, commands}, {net::Service::kPubsub, pubsub}}));
  KDB_RETURN_IF_ERROR(StartIfBorn());
  StartMetaClients();
  address_check().Start();
  return absl::OkStatus();
}

KvServer::~KvServer() {
  obs::StopLog log(env().clock, env().logger);
  log.Step("the calls to meta");
  admin_client().Cancel();
  address_check().Stop();
  gossip_.Stop();
  meta_->Cancel();
  report_.reset();
  watcher_.reset();
  urgent_reports_.Close();
  log.End();
  Stop();
  log.Step("the prefetch threads");
  EndTogether(std::move(prefetch_threads_));
}

absl::StatusOr<std::unique_ptr<storage::Engine>> KvServer::OpenEngine(const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(auto engine, env().open_engine(dir));
  auto on_fill_error = [this](const absl::Status& why) {
    if (IsDamage(why)) return host().Fail(WithContext("filling a cache", why));
    env().logger->warn("stopped filling a cache; commands may be slower: {}", why.ToString());
  };
  return storage::NewBufferedEngine(std::move(engine),
                                    {.bytes = options_.record_cache_bytes,
                                     .key_bytes = options_.key_cache_bytes,
                                     .value_bytes = options_.value_cache_bytes,
                                     .seed = SystemSeed(),
                                     .key_ranges = kv::ShardState::KeyRanges(),
                                     .value_ranges = kv::ShardState::ValueRanges(),
                                     .pause = [](auto time) { std::this_thread::sleep_for(time); },
                                     .on_fill_error = on_fill_error,
                                     .disk = &disk_gauge_},
                                    *buffer_writer_);
}

absl::StatusOr<std::unique_ptr<member::Replica>> KvServer::StartReplica(
    const datadir::Identity& identity, const raftnode::Options& raft,
    const member::ReplicaEnvironment& env) {
  member::ReplicaEnvironment with_commands = env;
  with_commands.on_leadership = [this] { commands_.AnnounceLeader(); };
  const raft::NodeId id = identity.self()->id();
  raftnode::Options own = raft;
  own.flush_log_bytes -= own.flush_log_bytes / 8 * (id % 3);  // not all members at the same time
  kv::ShardOptions shard = options_.shard;
  shard.local.load = &load_;
  auto replica = KvReplica::Start({.raft = own,
                                   .shard = shard,
                                   .lookups = {},
                                   .expiry = {},
                                   .hash_check = options_.hash_check,
                                   .broker = &pubsub_,
                                   .max_reply_bytes = options_.max_in_flight_bytes,
                                   .disk = &disk_gauge_,
                                   .prefetch_threads = Borrowed(prefetch_threads_),
                                   .limits_thread = limits_thread_.get(),
                                   .awaited = &pubsub_.awaited(),
                                   .boot_id = BootId(env)},
                                  *identity.birth, id, with_commands, Borrowed(readers_));
  if (replica.ok())
    (*replica)->group().OnFencedPeer([this] { copies_service_.FollowFencedPeer(); });
  return replica;
}

void KvServer::OnMemberStarted() {
  const auto member = host().Use();
  const catalog::BirthCertificate& birth = member->birth();
  KvReplica& replica = ReplicaOf(*member);
  if (replica.fenced()) return;
  catalog_.Adopt(birth.cluster_id());
  commands_.Attach(&replica, birth.cluster_id(), birth.gid());
  pubsub_.Attach({.cluster_id = birth.cluster_id(),
                  .gid = birth.gid(),
                  .leader_address = [&replica] { return replica.LeaderAddress(); }});
  mover_.Attach(replica, birth.gid());
  FollowCatalog();
}

void KvServer::OnMemberStopping() {
  mover_.Detach();
  commands_.Detach();
  pubsub_.Detach();
}

// The cached catalog's address counts. The copy of a group's only member can change the address in
// its own log, as a copied standalone does, while its catalog is still the original's.
std::optional<member::AddressCheck::Place> KvServer::FindPlace() {
  std::optional<member::AddressCheck::Place> place = MemberServer::FindPlace();
  const std::string uuid = directory().identity().uuid;
  const auto catalog = std::make_shared<const catalog::Catalog>(catalog_.Get());
  for (const catalog::Group& group : catalog->groups()) {
    const auto self = std::ranges::find(group.members(), uuid, &catalog::Member::uuid);
    if (self == group.members().end()) continue;
    if (!place) {  // the member is starting, or in quarantine
      place = member::AddressCheck::Place{.gid = group.gid()};
      for (const catalog::Member& peer : group.members()) {
        if (peer.uuid() != uuid) place->peers.push_back(peer.address());
      }
    }
    place->self = {self->id(), uuid, self->address()};
  }
  if (place) place->catalog = catalog;
  return place;
}

// The seeds may have been replaced since they were configured, so the catalog adds meta servers.
void KvServer::OnAddressProven() {
  const catalog::Catalog catalog = catalog_.Get();
  meta_->Learn(rpc::MetaServersOf(catalog));
  if (catalog.version() != 0) watcher_->Offer(catalog);
  FollowCatalog();
}

// After `kdbctl member update`, only a report brings the new address into the catalog.
bool KvServer::MayReport(member::GroupMember& member) {
  const std::string unproven = address_check().unproven_address();
  if (address_check().status().ok()) return true;
  const std::optional<catalog::Member> self = member.replica().group().Member(member.id());
  return self && !unproven.empty() && self->address() != unproven;
}

rpc::GossipHost KvServer::ForGossip() {
  const auto knowledge = [this] {
    const auto member = host().Use();
    return KnowledgeOf(directory().identity(), directory().abandoned(), catalog_,
                       member == nullptr ? nullptr : &member->replica().group(),
                       options_.meta_seeds);
  };
  return {.knowledge = knowledge,
          .on_catalog = [this](const catalog::Catalog& catalog) { watcher_->Offer(catalog); },
          .on_fenced_peer = [this] { copies_service_.FollowFencedPeer(); },
          .on_dialled = std::bind_front(&member::AddressCheck::NoteDialled, &address_check())};
}

void KvServer::StartMetaClients() {
  report_ = std::make_unique<Periodic>(*reporter_, kReportEvery, [this] { Report(); });
  watcher_ = std::make_unique<rpc::CatalogWatcher>(
      rpc::CatalogWatcherOptions{.meta_seeds = options_.meta_seeds,
                                 .kv_seeds = {},
                                 .cluster_id = catalog_.cluster_id(),
                                 .tls = options_.listen.tls,
                                 .generation = rpc::GenerationOf(catalog_.Get()),
                                 .gossips = false},
      [this](const catalog::Catalog& catalog) { OnCatalog(catalog); }, env().logger,
      Random(SystemSeed()));
  gossip_.Start();
}

void KvServer::OnCatalog(const catalog::Catalog& catalog) {
  if (!catalog_.Update(catalog)) return;
  // Gossip may bring a copy the original's catalog, whose meta servers must get no report.
  if (address_check().status().ok()) meta_->Learn(rpc::MetaServersOf(catalog));
  FollowCatalog();
}

// The cached one, so that a member that starts while meta is down knows of its cordon.
void KvServer::FollowCatalog() {
  const catalog::Catalog catalog = catalog_.Get();
  copies_service_.FollowCatalog(catalog);
  if (const auto member = host().Use()) ReplicaOf(*member).FollowCatalog(catalog);
  // Without a catalog, the mover calls no other group.
  MutexLock lock(mover_catalog_mu_);
  if (address_check().status().ok()) mover_.SetCatalog(catalog_.Get());
}

// Moves and rescues need the report, so it goes out even without weights.
void KvServer::Weigh(const kv::ShardState& state, bool replaying, metapb::ReportRequest& report) {
  const absl::StatusOr<kv::Holdings> holdings = kv::HoldingsOf(state);
  const bool failed_before = std::exchange(weighing_fails_, !holdings.ok());
  if (holdings.ok()) return weigher_.Fill(*holdings, replaying, report);
  if (!failed_before)
    env().logger->warn("cannot measure the slots: {}", holdings.status().ToString());
}

void KvServer::Report() {
  std::shared_ptr<member::GroupMember> member = host().Use();
  if (member == nullptr || !MayReport(*member)) return weigher_.StopLeading();
  KvReplica& replica = ReplicaOf(*member);
  if (!replica.leads()) {
    // The first call after an upgrade reads from the disk, and should not delay a leader's report.
    const absl::Status sized = replica.state().engine().ApproximateSizes().status();
    if (!sized.ok()) env().logger->debug("cannot measure the slots: {}", sized.ToString());
    return weigher_.StopLeading();
  }
  const raft::RaftStatus raft = replica.RaftStatus();
  if (raft.commit < raft.term_start) return;  // it does not know yet who the members are
  metapb::ReportRequest report;
  report.set_cluster_id(member->birth().cluster_id());
  report.set_gid(member->birth().gid());
  report.set_leader(member->id());
  report.set_term(raft.term);
  report.set_applied(raft.applied);
  replica.FillReport(report);
  mover_.FillReport(report);
  commands_.FillReport(report);
  Weigh(replica.state(), /*replaying=*/raft.applied < raft.term_start, report);
  report.set_bytes(member->EngineBytes());
  const raftnode::Membership membership = replica.group().membership();
  report.set_members_index(membership.index);
  for (const auto& [_, listed] : membership.members) *report.add_members() = listed;
  member.reset();  // one that has to stop does not wait for meta
  // Meta may be down: shards serve without it, the next report comes soon.
  if (absl::Status s = meta_->Report(report, kReportEvery).status(); !s.ok()) {
    env().logger->debug("no meta server accepted the report: {}", std::string(s.message()));
  }
}

}  // namespace kdb::server

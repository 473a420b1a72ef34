#include "pkg/testing/sim/sim_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/server/copies/copy_source.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/floor/old_cluster.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kRestartAfter{500};
constexpr uint64_t kLongestUseMs = 1000;
constexpr uint64_t kLongestFenceMs = 200;
constexpr std::string_view kBySimulation = "simulated";  // in every error of a broken disk
constexpr const char* kEndNames[] = {"stopped", "killed", "powered off"};

}  // namespace

SimServer::SimServer(World& world, datadir::ServerKind kind, int number)
    : world_(world),
      kind_(kind),
      name_(fmt::format("{}{}", kind == datadir::ServerKind::kMeta ? "m" : "s", number)),
      address_(name_),
      machine_(world.loop, static_cast<testing::EndpointId>(number), world.scenario.engine,
               world.scenario.apply_delay) {
  world.hosts[address_] = this;
}

SimServer::~SimServer() { Stop(End::kKill); }

void SimServer::Start() {
  if (running_ || dismantled_) return;
  ++life_;
  running_ = true;
  powered_ = true;
  if (absl::Status opened = Open(); !opened.ok()) OnFatal(opened);
}

absl::Status SimServer::Open() {
  FileSystem& files = machine_.disk.files();
  Random random(KDB_MUTANT(wiped_directory_keeps_uuid) ? machine_.endpoint()
                                                       : world_.loop.random().Next());
  KDB_RETURN_IF_ERROR(CreateDirs(files, kDataDir));
  KDB_ASSIGN_OR_RETURN(identity_, datadir::LoadIdentity(files, kDataDir, kind_, random));
  started_empty_ = !identity_.birth.has_value();
  return started_empty_ ? absl::OkStatus() : StartMember();
}

void SimServer::Install(Release release) {
  if (std::exchange(release_, release) == release) return;
  world_.trace.Note(name_, "is {}", release == Release::kCurrent ? "upgraded" : "rolled back");
  RestartIfRunning();
}

void SimServer::LeaveOldRelease() {
  old_version_.reset();
  RestartIfRunning();
}

void SimServer::RestartIfRunning() {
  if (!running_) return;
  Stop(End::kStop);
  Start();
}

absl::Status SimServer::AcceptBirth(const catalog::BirthCertificate& certificate) {
  if (!running_) return absl::UnavailableError("connection refused");
  absl::Status accepted =
      datadir::AcceptBirth(machine_.disk.files(), kDataDir, certificate, &identity_);
  if (accepted.ok() && member_ == nullptr && !awaits_old_data()) accepted = StartMember();
  if (!accepted.ok() && !absl::IsFailedPrecondition(accepted)) OnFatal(accepted);
  return accepted;
}

absl::Status SimServer::StartMember() {
  // One that starts has nothing to compare its clock with.
  machine_.clock.SetGlitch(0);
  if (world_.scenario.rescue) KDB_RETURN_IF_ERROR(UpdateFence());
  KDB_ASSIGN_OR_RETURN(member_, SimMember::Start(Services(), identity_));
  const raft::RaftStatus status = member_->node().Status();
  world_.trace.Note(name_, "started: member {} applied {}, last {}, term {}", status.id,
                    status.applied, status.last_index, status.term);
  return absl::OkStatus();
}

absl::Status SimServer::UpdateFence() {
  FileSystem& files = machine_.disk.files();
  const server::CatalogCache cached(files, datadir::Paths{kDataDir}.catalog(), obs::NullLogger());
  if (fence_wanted_ || server::CopySource::MustFence(cached.Get(), identity_)) {
    KDB_RETURN_IF_ERROR(datadir::Abandon(files, kDataDir));
  }
  KDB_ASSIGN_OR_RETURN(fenced_, datadir::IsAbandoned(files, kDataDir));
  return absl::OkStatus();
}

void SimServer::Fence() {
  if (fenced_ || member_ == nullptr) return;
  world_.trace.Note(name_, "fences its member");
  Stop(End::kStop);
  fence_wanted_ = true;
  Start();
  fence_wanted_ = false;
}

void SimServer::OnCatalog(const catalog::Catalog& catalog) {
  if (server::CopySource::MustFence(catalog, identity_)) FenceSoon();
}

void SimServer::FenceSoon() {
  if (fenced_) return;
  // The member stops a little later, when nobody uses it any more.
  const std::chrono::milliseconds in_use(world_.loop.random().Uniform(kLongestFenceMs));
  world_.loop.After(in_use, [this, life = life_] {
    if (life == life_) Fence();
  });
}

MemberServices SimServer::Services() {
  return {.world = world_,
          .machine = machine_,
          .logger = world_.trace.LoggerOf(name_),
          .snapshots = snapshots_,
          .apply_level = KnownLevel(),
          .started_empty = started_empty_,
          .on_fatal = [this](const absl::Status& status) { OnFatal(status); },
          .restart = [this] { Restart(); },
          .on_leadership = [this] { OnLeadership(); },
          .on_catalog = [this](const catalog::Catalog& catalog) { OnCatalog(catalog); },
          .fence = [this] { FenceSoon(); }};
}

uint32_t SimServer::KnownLevel() const {
  if (old_version_.has_value()) return *old_version_;
  const shard::FeatureVersions known =
      release_ == Release::kPrevious ? shard::kFloor : shard::kFinalized;
  return kind_ == datadir::ServerKind::kMeta ? known.meta : known.groups;
}

bool SimServer::awaits_old_data() const {
  return world_.old_cluster != nullptr && world_.old_cluster->stands_in() &&
         kind_ == datadir::ServerKind::kKv && identity_.birth.has_value();
}

void SimServer::Restart() {
  world_.trace.Note(name_, "fetched a snapshot");
  // Not here: this is a task of the member that ends. And not at once: whoever uses the member is
  // waited for (member::MemberHost), while its log goes on.
  const std::chrono::milliseconds in_use(world_.loop.random().Uniform(kLongestUseMs));
  world_.loop.After(in_use, [this, life = life_] {
    if (life != life_ || !running_) return;
    Stop(End::kStop);
    if (install_fails_after_.has_value()) {
      EndAfter(*std::exchange(install_fails_after_, std::nullopt), End::kPowerOff);
    }
    Start();
    if (member_ == nullptr) return;
    ++world_.snapshots;
    ++world_.snapshots_by_group[member_->birth().gid()];
  });
}

void SimServer::Stop(End how) {
  if (!running_) return;
  world_.trace.Note(name_, "{}", kEndNames[static_cast<int>(how)]);
  running_ = false;
  powered_ = how != End::kPowerOff;
  if (!powered_) ++machine_.power_losses;
  led_ = false;
  // A dead process answers nothing: what its destructor says is not heard.
  for (const auto& connection : std::exchange(connections_, {})) {
    connection->CloseAtServer(powered_);
  }
  machine_.disk.BeginEnd(how, world_.loop.random());
  machine_.DropTasks();
  member_.reset();
  machine_.Thaw();
  machine_.disk.FinishEnd(how, world_.loop.random());
}

void SimServer::Dismantle() {
  dismantled_ = true;
  Stop(End::kPowerOff);
}

void SimServer::Return() {
  dismantled_ = false;
  Start();
}

void SimServer::LoseDisk() {
  Stop(End::kPowerOff);
  machine_.disk.Wipe();
  identity_ = {};
  fenced_ = false;
}

void SimServer::LoseLogEnd(const LogPlace& place) {
  Stop(End::kPowerOff);
  absl::Status status = LoseLogFrom(machine_.disk.files(), datadir::Paths{kDataDir}.log(), place);
  ++life_;
  running_ = powered_ = true;
  if (status.ok()) status = Open();
  const std::string said = status.ToString();
  world_.trace.Note(name_, "starts without the end of its log: {}", said);
  if (!IsDamage(status) || !NamesTrouble(said, kLostLogEnd)) {
    world_.Problem(fmt::format("{} does not notice that its log lost its end: {}", name_, said));
  }
  Stop(End::kPowerOff);
}

void SimServer::Move() {
  world_.hosts.erase(address_);
  const std::string before = std::exchange(address_, fmt::format("{}.{}", name_, ++moves_));
  for (auto* seeds : {&world_.meta_seeds, &world_.kv_seeds}) {
    std::replace(seeds->begin(), seeds->end(), before, address_);
  }
  world_.hosts[address_] = this;
}

void SimServer::FailSync() {
  if (!running_) return;
  const char* part = "/log/";
  const bool has_files = world_.scenario.engine == EngineKind::kRocks;
  if (has_files && world_.loop.random().OneIn(2)) part = "/state/";
  // The process ends of it, its machine only perhaps.
  fatal_end_ = world_.loop.random().OneIn(2) ? End::kKill : End::kPowerOff;
  machine_.disk.faults().Fail(FsOp::kSync, part, 0, absl::DataLossError("simulated EIO"));
}

void SimServer::EndAfter(uint64_t changes, End how) {
  fatal_end_ = how;
  machine_.disk.faults().StopAfter(changes);
}

void SimServer::MendDisk() {
  install_fails_after_.reset();
  machine_.disk.faults().Clear();
  machine_.SetNormalDiskLatency();
}

std::string SimServer::LeaderAddress() const {
  return member_ == nullptr ? "" : member_->group().LeaderAddress();
}

absl::Status SimServer::Receive(RaftStreams::Lane& lane, raft::Message message) {
  if (member_ == nullptr) return absl::UnavailableError("this server is not a member (yet)");
  return member_->streams().Receive(lane, std::move(message));
}

void SimServer::Accept(std::shared_ptr<Connection> connection) {
  connections_.push_back(std::move(connection));
}

void SimServer::OnLeadership() {
  if (member_ == nullptr) return;  // it is starting
  world_.Watch(endpoint(), member_->self().gid, member_->self().id)
      .Observed(member_->node().Status());
  if (kv() != nullptr) kv()->OnLeadership();
  const bool leads = this->leads();
  if (leads != std::exchange(led_, leads)) {
    world_.trace.Note(name_, "{} term {}", leads ? "leads" : "leads no more,",
                      member_->group().leadership().term);
  }
  std::erase_if(connections_, [](const auto& connection) { return connection->over(); });
  if (leads) return;
  for (const auto& connection : connections_) connection->Announce(LeaderAddress());
}

void SimServer::OnFatal(const absl::Status& status) {
  world_.trace.Note(name_, "fatal: {}", status.ToString());
  const std::string what = status.ToString();
  if (what.find(kBySimulation) == what.npos) world_.Problem(fmt::format("{}: {}", name_, what));
  // Not here: this is a task of the process that ends.
  world_.loop.After(testing::SimLoop::Duration(0), [this, life = life_] {
    if (life == life_) Stop(std::exchange(fatal_end_, End::kPowerOff));
  });
  // Whatever watches over processes starts it again.
  world_.loop.After(kRestartAfter, [this] { Start(); });
}

}  // namespace kdb::sim

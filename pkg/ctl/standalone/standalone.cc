#include "pkg/ctl/standalone/standalone.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "pkg/base/host_port.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/demo/probe.h"
#include "pkg/ctl/demo/supervisor.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/standalone/client_port.h"
#include "pkg/ctl/standalone/directory.h"
#include "pkg/ctl/standalone/formation.h"
#include "pkg/ctl/standalone/health.h"
#include "pkg/ctl/standalone/limits.h"
#include "pkg/ctl/standalone/password.h"
#include "pkg/ctl/standalone/plan.h"
#include "pkg/ctl/terminal.h"
#include "pkg/env/errno_status.h"
#include "pkg/env/private_files.h"
#include "pkg/obs/admin_http.h"
#include "pkg/obs/log.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {
namespace {

constexpr const char* kStandaloneServers[] = {"kdb-meta", "kdb-kv", "kdb-proxy"};
constexpr std::chrono::milliseconds kStartStep{10};
constexpr std::chrono::milliseconds kWatchStep{250};
constexpr uint64_t kStepsPerUpgradeCheck = 4;
constexpr std::chrono::seconds kReportWaitEvery{10};
// The servers of a standalone that was just killed may still hold the directory and the ports.
constexpr std::chrono::milliseconds kPredecessorGrace{1000};
constexpr size_t kMostDeaths = 5;
constexpr std::chrono::seconds kDeathWindow{60};

class Standalone {
 public:
  Standalone(const StandaloneOptions& options, const StandaloneHost& host)
      : release_(host.release), memory_limit_(host.memory_limit) {
    plan_.options = options;
    plan_.variables = host.variables;
  }

  absl::Status Run() {
    KDB_RETURN_IF_ERROR(Prepare());
    if (::dup2(STDOUT_FILENO, STDERR_FILENO) < 0) return ErrnoStatus(errno, "dup2", "stdout");
    Introduce();
    if (MustImport()) {
      const absl::Status imported = ImportDump();
      if (!imported.ok()) return absl::IsCancelled(imported) ? absl::OkStatus() : imported;
    }
    if (MustPresetKeyEvents()) {
      const absl::Status set = PresetKeyEvents();
      if (!set.ok()) return absl::IsCancelled(set) ? absl::OkStatus() : set;
    }
    StartMembers(/*restart=*/true);
    absl::Status status = Serve();
    logger_->info("stopping");
    const absl::Status stopped = supervisor_->Stop();
    // A server that is still starting dies of SIGTERM, which is no failure.
    if (absl::IsCancelled(status)) return absl::OkStatus();
    return status.ok() ? stopped : status;
  }

 private:
  using Time = std::chrono::steady_clock::time_point;
  static Time Now() { return std::chrono::steady_clock::now(); }

  // Does everything that can be refused, before a server starts.
  absl::Status Prepare() {
    KDB_ASSIGN_OR_RETURN(passwords_,
                         ChoosePasswords(plan_.options, plan_.variables, &plan_.options.warnings));
    KDB_ASSIGN_OR_RETURN(plan_.memory, ShareMemory(memory_limit_, plan_.options.max_memory));
    for (const char* name : kStandaloneServers) KDB_RETURN_IF_ERROR(CheckProgram(name));
    const Time deadline = Now() + kPredecessorGrace;
    absl::Status claimed = Claim();
    while (absl::IsUnavailable(claimed) && Now() < deadline && !WaitForSignal(5 * kStartStep)) {
      claimed = Claim();
    }
    KDB_RETURN_IF_ERROR(claimed);
    if (MustImport()) KDB_RETURN_IF_ERROR(CheckProgram("kdb-backup"));
    KDB_RETURN_IF_ERROR(ReserveInternalPorts());
    KDB_ASSIGN_OR_RETURN(const FileSystem::Space space, fs_->DiskSpace(plan_.options.dir));
    plan_.disk_full_percent = DiskFullPercent(space);
    if (!passwords_.empty()) {
      KDB_ASSIGN_OR_RETURN(plan_.password_path, SharePasswords(passwords_));
    }
    return dir_->Begin(plan_.ports.base);
  }

  absl::Status CheckProgram(const char* name) const {
    const std::string program = plan_.options.binaries + "/" + name;
    if (::access(program.c_str(), X_OK) == 0) return absl::OkStatus();
    return absl::NotFoundError(
        fmt::format("cannot run {} ({}): build it, or give its directory with --binaries", program,
                    std::system_category().message(errno)));
  }

  absl::Status Claim() {
    KDB_ASSIGN_OR_RETURN(plan_.listen, ListenAddresses(plan_.options.bind, plan_.options.port));
    const std::string unread = UnreadPasswordVariable(plan_.variables);
    if (!unread.empty() && !HasPassword() && !IsLocal()) {
      return absl::InvalidArgumentError(fmt::format(
          "{} is not read, and the port would be open to anyone: set KDB_PASSWORD", unread));
    }
    KDB_ASSIGN_OR_RETURN(
        dir_, StandaloneDir::Claim(*fs_, plan_.options.dir, release_, plan_.options.redis_files));
    return absl::OkStatus();
  }

  // The supervisor's own port reserves the others against standalones that start at the same time.
  absl::Status ReserveInternalPorts() {
    for (const InternalPorts& ports : InternalPortChoices(
             plan_.options.internal_port, dir_->state().internal_port, plan_.options.port)) {
      const std::vector<uint16_t> all = ports.All();
      if (!std::all_of(all.begin(), all.end(), [](auto p) { return ProbePortFree(p).ok(); })) {
        continue;
      }
      auto http = obs::AdminHttp::Start(ports.supervisor(), metrics_,
                                        {.live = absl::OkStatus,
                                         .ready = [this] { return health_.Check(); },
                                         .started = absl::OkStatus});
      if (!http.ok()) continue;
      http_ = *std::move(http);
      plan_.ports = ports;
      return absl::OkStatus();
    }
    return absl::UnavailableError(
        "no ports on 127.0.0.1 are free for the servers: choose some with --internal-port");
  }

  void Introduce() const {
    const StandaloneOptions& options = plan_.options;
    logger_->info("ERaftKDB {}, data in {}; for kdbctl and kdb-backup: --meta {}", release_,
                  options.dir, plan_.ports.meta());
    if (options.internal_port != 0 && options.internal_port != plan_.ports.base) {
      logger_->warn("the internal ports from {} on are in use, so they begin at {}",
                    options.internal_port, plan_.ports.base);
    }
    if (!dir_->set_aside().empty()) {
      logger_->warn("the first start did not finish, so it begins again; its files are in {}",
                    dir_->set_aside());
    }
    if (const auto unread = dir_->UnreadSnapshots(); !unread.ok()) {
      logger_->warn("cannot look for snapshots of Redis: {}", unread.status().ToString());
    } else {
      for (const std::string& name : *unread) {
        logger_->warn(
            "{} is not read, because only a first start imports, and only {}: if it has data that "
            "you miss, use kdb-backup import",
            Printable(options.dir + "/" + name), Printable(options.redis_files.dump));
      }
    }
    if (const absl::Status closed = dir_->CloseLeftovers(); !closed.ok()) {
      logger_->warn("other users of this machine may be able to read old data: {}",
                    std::string(closed.message()));
    }
    for (const std::string& note : options.notes) logger_->info("{}", note);
    for (const std::string& warning : options.warnings) logger_->warn("{}", warning);
    if (plan_.memory.max_value != 0) {
      logger_->info("with {} MiB of memory, an argument can have {} MiB", memory_limit_ >> 20,
                    plan_.memory.max_value >> 20);
    }
  }

  void StartMembers(bool restart) {
    supervisor_ = std::make_unique<Supervisor>(
        SupervisorOptions{.restart = restart, .reap_orphans = ::getpid() == 1},
        std::vector{plan_.Meta(), plan_.Kv()}, nullptr);
  }

  bool MustImport() const { return !dir_->state().formed && !dir_->dump().empty(); }

  // The import has servers of its own, so no client sees a part of the dump.
  absl::Status ImportDump() {
    const std::string dump = Printable(dir_->dump());
    logger_->info("importing {}; clients can connect afterwards", dump);
    StartMembers(/*restart=*/false);
    absl::Status status = RunImport();
    status.Update(supervisor_->Stop());
    supervisor_.reset();
    if (status.ok()) return dir_->MarkFormed();
    KDB_RETURN_IF_ERROR(dir_->AbandonImport());
    return {status.code(), fmt::format("{} was not imported, and is unchanged: {}", dump,
                                       std::string(status.message()))};
  }

  absl::Status RunImport() {
    Formation formation(plan_.ports, [this](auto step) { return Retry(step); });
    KDB_RETURN_IF_ERROR(formation.Found());
    // This password reaches only the two processes, so other users of the machine cannot log in.
    const std::string password = fmt::format("{:016x}{:016x}", SystemSeed(), SystemSeed());
    KDB_ASSIGN_OR_RETURN(const std::string password_path, SharePasswords({password}));
    supervisor_->Add({plan_.ImportProxy(formation.cluster_id(), password_path)});
    KDB_RETURN_IF_ERROR(Retry([this] { return ProbeHttp(plan_.ports.proxy_admin(), "/readyz"); }));
    const ChildSpec import = plan_.Import(dir_->dump(), password);
    KDB_RETURN_IF_ERROR(WriteFileDurably(*fs_, import.log_path, ""));
    supervisor_->Add({import});
    KDB_RETURN_IF_ERROR(Retry([&] {
      if (!supervisor_->LastEnd(import.name).empty()) return absl::OkStatus();
      return absl::UnavailableError(fmt::format("see {} for the progress", import.log_path));
    }));
    KDB_ASSIGN_OR_RETURN(const std::string output, ReadFile(*fs_, import.log_path));
    std::string cause = DeathOf(import.name);
    for (const std::string_view line : LinesOf(output)) {
      logger_->info("{}", line);
      if (line.starts_with(import.name + ": ")) cause = line;
    }
    if (supervisor_->LastEnd(import.name) == "exit code 0") {
      return CheckImportFits(formation, plan_.options);
    }
    return absl::FailedPreconditionError(fmt::format(
        "{}; to start empty, or to give flags to kdb-backup import, move the file away", cause));
  }

  bool MustPresetKeyEvents() const {
    if (!plan_.options.key_events) return false;
    // The setup proxy would serve the data without these protections.
    if (plan_.options.HasProxyFlag("--password") || plan_.options.HasProxyFlag("--client-tls")) {
      return false;
    }
    const auto& disabled = plan_.options.disabled_commands;
    return disabled.contains("config") || disabled.contains("config|set");
  }

  // The clients' proxy would refuse CONFIG SET, so servers of its own store the setting first.
  absl::Status PresetKeyEvents() {
    StartMembers(/*restart=*/false);
    Formation formation(plan_.ports, [this](auto step) { return Retry(step); });
    absl::Status status = dir_->state().formed ? formation.Resume() : formation.Found();
    if (status.ok()) status = dir_->MarkFormed(formation.meta_level());
    if (status.ok()) {
      supervisor_->Add({plan_.SetupProxy(formation.cluster_id())});
      status = Retry([this] {
        return ApplyKeyEvents({.ports = plan_.ports,
                               .address = plan_.ports.kv_api(),
                               .password = passwords_.empty() ? "" : passwords_.front()});
      });
    }
    status.Update(supervisor_->Stop());
    supervisor_.reset();
    return status;
  }

  absl::Status Serve() {
    Formation formation(plan_.ports, [this](auto step) { return Retry(step); });
    KDB_RETURN_IF_ERROR(Start(formation));
    return Watch(formation);
  }

  // The proxy starts last, so a client that can connect can also write.
  absl::Status Start(Formation& formation) {
    const bool resumes = dir_->state().formed;
    KDB_RETURN_IF_ERROR(resumes ? formation.Resume() : formation.Found());
    KDB_RETURN_IF_ERROR(dir_->MarkFormed(formation.meta_level()));
    if (!formation.finalized()) {
      logger_->info(
          "a rollback to {} is possible until the upgrade is finalized: see kdbctl upgrade status",
          shard::ReleaseAtMeta(formation.meta_level()).release);
    }
    KDB_ASSIGN_OR_RETURN(const metapb::UsersReply users, formation.Users());
    KDB_ASSIGN_OR_RETURN(const std::string redefined,
                         CheckDefaultUser(users, !passwords_.empty(), plan_.ports.meta()));
    KDB_RETURN_IF_ERROR(ApplyLimits(formation, plan_.options, *dir_, logger_));
    supervisor_->Add({plan_.Proxy(formation.cluster_id())});
    // Protected mode would refuse the supervisor at any other address.
    const auto loopback = std::ranges::find_if(plan_.listen, IsLoopback);
    const StandaloneHealth::Target target = {
        .ports = plan_.ports,
        .address = loopback == plan_.listen.end() ? plan_.listen.front() : *loopback,
        .password = passwords_.empty() ? "" : passwords_.front(),
        .may_write = !plan_.options.HasProxyFlag("--client-tls")};
    if (plan_.options.key_events && !MustPresetKeyEvents())
      KDB_RETURN_IF_ERROR(Retry([&] { return ApplyKeyEvents(target); }));
    health_.Watch(target);
    KDB_RETURN_IF_ERROR(Retry([this] {
      absl::Status health = health_.Check();
      if (!absl::IsFailedPrecondition(health)) return health;
      logger_->warn("writes fail: {}", std::string(health.message()));
      return absl::OkStatus();
    }));
    if (resumes) LogStoredLimits(formation, plan_.options, *dir_, logger_);
    if (!redefined.empty()) {
      logger_->warn("{}", redefined);
    } else if (!HasPassword()) {
      const bool guarded =
          plan_.options.protected_mode && !plan_.options.HasProxyFlag("--protected-mode");
      logger_->warn(
          "{}{}", NoPasswordWarning(plan_.variables, IsLocal() || guarded),
          guarded && !IsLocal() ? ". Until then, protected mode refuses other machines" : "");
    }
    // Testcontainers and scripts wait for the line of Redis, some of them with its star.
    logger_->info("* Ready to accept connections on {}, after {} ms", fmt::join(plan_.listen, " "),
                  (Now() - started_) / std::chrono::milliseconds(1));
    return absl::OkStatus();
  }

  // The setting is durable, so a start that cannot repeat it goes on with a warning.
  absl::Status ApplyKeyEvents(const StandaloneHealth::Target& target) const {
    absl::Status status =
        target.may_write ? SetKeyEvents(target.address, target.password, *plan_.options.key_events)
                         : absl::FailedPreconditionError("the port needs TLS");
    if (status.ok() || absl::IsUnavailable(status)) return status;
    logger_->warn(
        "notify-keyspace-events was not set ({}): send CONFIG SET once, with CONFIG enabled; the "
        "setting is durable",
        std::string(status.message()));
    return absl::OkStatus();
  }

  bool HasPassword() const {
    return !passwords_.empty() || plan_.options.HasProxyFlag("--password-file");
  }
  bool IsLocal() const { return std::all_of(plan_.listen.begin(), plan_.listen.end(), IsLoopback); }

  // It has no deadline: a restart takes as long as the log needs.
  absl::Status Retry(absl::FunctionRef<absl::Status()> step) {
    Time report_at = Now() + kReportWaitEvery;
    for (;;) {
      absl::Status status = step();
      if (status.ok() || absl::IsDataLoss(status)) return status;
      for (const char* name : kStandaloneServers) {
        if (supervisor_->LastEnd(name).empty()) continue;
        return absl::UnavailableError(fmt::format("{} at its start", DeathOf(name)));
      }
      if (Now() >= report_at) {
        logger_->warn("still starting: {}", std::string(status.message()));
        report_at = Now() + kReportWaitEvery;
      }
      if (WaitForSignal(kStartStep)) return absl::CancelledError("interrupted");
    }
  }

  // The record only gives an older release a clearer refusal: its servers also refuse the data.
  void RecordFinalization(Formation& formation) {
    if (formation.finalized()) return;
    formation.RefreshMetaLevel();
    if (!formation.finalized()) return;
    if (const absl::Status saved = dir_->MarkFormed(); !saved.ok()) {
      logger_->warn("cannot record the finalized upgrade before the next start: {}",
                    std::string(saved.message()));
    }
  }

  absl::Status Watch(Formation& formation) {
    std::map<std::string, int> restarts;
    std::deque<Time> deaths;
    for (uint64_t step = 0; !WaitForSignal(kWatchStep); ++step) {
      if (step % kStepsPerUpgradeCheck == 0) RecordFinalization(formation);
      for (const Supervisor::Child& child : supervisor_->children()) {
        for (int& seen = restarts[child.name]; seen < child.restarts; ++seen) {
          logger_->error("{}, and was started again", DeathOf(child.name));
          deaths.push_back(Now());
        }
      }
      while (!deaths.empty() && Now() - deaths.front() > kDeathWindow) deaths.pop_front();
      if (deaths.size() >= kMostDeaths) {
        return absl::UnavailableError(fmt::format("servers exited {} times within {} s: see above",
                                                  deaths.size(), kDeathWindow.count()));
      }
    }
    RecordFinalization(formation);
    return absl::OkStatus();
  }

  std::string DeathOf(const std::string& name) const {
    const std::string end = supervisor_->LastEnd(name);
    const bool memory = end == "signal 9" && memory_limit_ != 0;
    return fmt::format("{} ended with {}{}", name, end,
                       memory ? " (out of memory? raise the limit)" : "");
  }

  const Time started_ = Now();
  const std::string release_;
  const uint64_t memory_limit_;
  const std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  const obs::Logger logger_ = obs::NewLogger("standalone", "", obs::LogFormat::kText);
  StandalonePlan plan_;
  std::vector<std::string> passwords_;
  std::optional<StandaloneDir> dir_;
  obs::Registry metrics_;
  StandaloneHealth health_;
  std::unique_ptr<obs::AdminHttp> http_;
  std::unique_ptr<Supervisor> supervisor_;
};

}  // namespace

absl::Status RunStandalone(const StandaloneOptions& options, const StandaloneHost& host) {
  KeepNewFilesPrivate();
  return Standalone(options, host).Run();
}

}  // namespace kdb::ctl

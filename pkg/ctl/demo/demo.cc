#include "pkg/ctl/demo/demo.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <map>

#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/demo/demo_dir.h"
#include "pkg/ctl/demo/probe.h"
#include "pkg/ctl/demo/transcript.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/ctl/terminal.h"
#include "pkg/env/errno_status.h"
#include "pkg/env/file_system.h"
#include "pkg/env/private_files.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::ctl {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kStartTimeout{60'000};
constexpr milliseconds kStep{20};

void Say(const std::string& line) {
  fmt::print("{}\n", line);
  std::fflush(stdout);
}

class Demo {
 public:
  Demo(const DemoOptions& options, std::vector<DemoProcess> processes)
      : options_(options),
        fs_(NewPosixFileSystem()),
        processes_(std::move(processes)),
        listed_(processes_) {}

  absl::Status Run() {
    KDB_RETURN_IF_ERROR(Prepare());
    auto start = std::chrono::steady_clock::now();
    supervisor_ = std::make_unique<Supervisor>(
        SupervisorOptions{.restart = options_.supervise}, Specs(processes_),
        [this](const auto& children) { WriteState(children); });
    absl::Status status = Serve(start);
    Say("stopping");
    absl::Status stopped = supervisor_->Stop();
    return status.ok() ? stopped : status;
  }

 private:
  // Everything that can be refused before anything is changed or started.
  absl::Status Prepare() {
    if (!options_.script.empty()) KDB_RETURN_IF_ERROR(ReadScript());
    KDB_RETURN_IF_ERROR(CheckPrograms());
    KDB_ASSIGN_OR_RETURN(DemoDir dir, DemoDir::Claim(*fs_, options_.dir));
    dir_ = std::make_unique<DemoDir>(std::move(dir));
    KDB_RETURN_IF_ERROR(CheckPorts(processes_));
    if (options_.fresh) KDB_RETURN_IF_ERROR(dir_->Clear());
    KDB_RETURN_IF_ERROR(CreateDirs(*fs_, options_.dir + "/logs"));
    WriteState({});
    return absl::OkStatus();
  }

  absl::Status ReadScript() {
    KDB_ASSIGN_OR_RETURN(std::string text, ReadFile(*fs_, options_.script));
    std::map<std::string, std::string> names;
    for (const DemoProcess& p : processes_) names[p.name] = p.address;
    absl::StatusOr<std::vector<Exchange>> transcript = ParseTranscript(text, names);
    if (!transcript.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("{}: {}", options_.script, std::string(transcript.status().message())));
    }
    transcript_ = *std::move(transcript);
    return absl::OkStatus();
  }

  absl::Status CheckPrograms() const {
    for (const DemoProcess& p : processes_) {
      const std::string& program = p.spec.argv.front();
      if (::access(program.c_str(), X_OK) == 0) continue;
      absl::Status why = ErrnoStatus(errno, "run", program);
      return absl::Status(why.code(),
                          fmt::format("{}; build it, or give its directory with --binaries",
                                      std::string(why.message())));
    }
    return absl::OkStatus();
  }

  static absl::Status CheckPorts(const std::vector<DemoProcess>& processes) {
    for (const DemoProcess& p : processes) {
      for (const std::string& address : {p.address, p.admin, p.kv_api}) {
        if (address.empty()) continue;
        int port = std::atoi(address.c_str() + address.rfind(':') + 1);
        if (!ProbePortFree(static_cast<uint16_t>(port)).ok()) {
          return absl::AlreadyExistsError(
              fmt::format("port {} of {} is in use: stop the process that uses it (another demo?) "
                          "or choose another --port",
                          port, p.name));
        }
      }
    }
    return absl::OkStatus();
  }

  static std::vector<ChildSpec> Specs(const std::vector<DemoProcess>& processes) {
    std::vector<ChildSpec> specs;
    for (const DemoProcess& p : processes) specs.push_back(p.spec);
    return specs;
  }

  std::vector<std::string> Addresses(const std::string& kind, uint64_t gid = 0) const {
    std::vector<std::string> addresses;
    for (const DemoProcess& p : processes_) {
      if (p.kind == kind && p.gid == gid) addresses.push_back(p.address);
    }
    return addresses;
  }

  absl::Status Serve(std::chrono::steady_clock::time_point start) {
    rpc::MetaClient meta({.seeds = Addresses("meta"), .tls = options_.tls}, Random(SystemSeed()));
    KDB_ASSIGN_OR_RETURN(const catalog::Catalog catalog, BringUpMeta(meta));
    groups_ =
        ChooseDemoGroups(catalog, options_.groups, [this](uint64_t gid) { return HasData(gid); });
    KDB_ASSIGN_OR_RETURN(const bool play, ShouldPlay(catalog));
    // The script joins group 1 itself, and expects no other group.
    KDB_RETURN_IF_ERROR(play ? meta.Register(1, Addresses("kv", 1), kStartTimeout)
                             : BringUpGroups(meta));
    // During a rescue no slots can be assigned, and perhaps no group serves.
    if (!play && !catalog.has_rescue()) KDB_RETURN_IF_ERROR(AssignFreeSlots(meta, catalog));
    KDB_RETURN_IF_ERROR(AwaitAll("proxy", 0, catalog.has_rescue() ? "/livez" : "/readyz"));
    for (const std::string& server : Addresses("meta")) KDB_RETURN_IF_ERROR(AwaitGroup(server));
    Say(fmt::format("healthy after {} ms", std::chrono::duration_cast<milliseconds>(
                                               std::chrono::steady_clock::now() - start)
                                               .count()));
    absl::Status played =
        play ? PlayTranscript(transcript_, static_cast<int>(options_.port)) : absl::OkStatus();
    if (options_.check) {
      if (played.ok()) Say("the transcript matches");
      return played;
    }
    if (!played.ok()) Say(fmt::format("note: {}", std::string(played.message())));
    if (play && groups_.size() > 1) KDB_RETURN_IF_ERROR(BringUpGroups(meta));
    Say(RescueProgressText(catalog) + HowToConnect(options_, processes_));
    while (!WaitForSignal(milliseconds(60'000))) {
    }
    return absl::OkStatus();
  }

  absl::StatusOr<catalog::Catalog> BringUpMeta(rpc::MetaClient& meta) {
    KDB_RETURN_IF_ERROR(AwaitAll("meta", 0, "/startupz"));
    KDB_RETURN_IF_ERROR(AwaitAll("kv", 1, "/startupz"));
    KDB_RETURN_IF_ERROR(meta.Bootstrap(Addresses("meta"), kStartTimeout).status());
    KDB_RETURN_IF_ERROR(AwaitAll("meta", 0, "/readyz"));
    KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta.Query(kStartTimeout));
    return reply.catalog();
  }

  bool HasData(uint64_t gid) const {
    const absl::StatusOr<std::vector<DemoProcess>> servers = DemoGroupLayout(options_, gid);
    return servers.ok() && ::access(servers->front().dir.c_str(), F_OK) == 0;
  }

  // In a cluster that was scaled, the script's `shardgroup move` would take all slots back.
  absl::StatusOr<bool> ShouldPlay(const catalog::Catalog& catalog) const {
    if (options_.script.empty()) return false;
    const auto& groups = catalog.groups();
    if (std::none_of(groups.begin(), groups.end(), [this](const catalog::Group& group) {
          return group.gid() != 1 && HasData(group.gid());
        })) {
      return true;
    }
    const std::string why = fmt::format(
        "the script is skipped, because the cluster in {} has groups other than group 1; --fresh "
        "starts anew",
        options_.dir);
    if (options_.check) return absl::FailedPreconditionError(why);
    Say(fmt::format("note: {}", why));
    return false;
  }

  absl::Status BringUpGroups(rpc::MetaClient& meta) {
    for (const DemoGroup& group : groups_) {
      if (group.gid != 1) KDB_RETURN_IF_ERROR(StartGroup(group.gid));
    }
    for (const DemoGroup& group : groups_) {
      if (group.gid != 1) KDB_RETURN_IF_ERROR(AwaitAll("kv", group.gid, "/startupz"));
      if (group.leaving) continue;  // it may be retired at any moment
      KDB_RETURN_IF_ERROR(meta.Register(group.gid, Addresses("kv", group.gid), kStartTimeout));
      KDB_RETURN_IF_ERROR(meta.Join(group.gid, Addresses("kv", group.gid), kStartTimeout));
    }
    for (const DemoGroup& group : groups_) {
      if (!group.leaving) KDB_RETURN_IF_ERROR(AwaitAll("kv", group.gid, "/readyz"));
    }
    return absl::OkStatus();
  }

  absl::Status StartGroup(uint64_t gid) {
    KDB_ASSIGN_OR_RETURN(const std::vector<DemoProcess> servers, DemoGroupLayout(options_, gid));
    KDB_RETURN_IF_ERROR(CheckPorts(servers));
    processes_.insert(processes_.end(), servers.begin(), servers.end());
    {
      MutexLock lock(mu_);
      listed_ = processes_;
    }
    supervisor_->Add(Specs(servers));
    return absl::OkStatus();
  }

  // The first group gets the slots without an owner. All others stay where they are.
  absl::Status AssignFreeSlots(rpc::MetaClient& meta, const catalog::Catalog& catalog) const {
    const shard::SlotGroups owners = GroupsOfSlots(catalog);
    std::vector<uint32_t> slots;
    for (uint32_t slot = 0; slot < shard::kSlots; ++slot) {
      if (owners[slot] == 0) slots.push_back(slot);
    }
    if (slots.empty()) return absl::OkStatus();
    const auto first = std::find_if(groups_.begin(), groups_.end(),
                                    [](const DemoGroup& group) { return !group.leaving; });
    return meta.Move(first->gid, slots, kStartTimeout);
  }

  absl::Status AwaitAll(const std::string& kind, uint64_t gid, const std::string& probe) {
    for (const DemoProcess& p : processes_) {
      if (p.kind == kind && p.gid == gid) KDB_RETURN_IF_ERROR(Await(p, probe));
    }
    return absl::OkStatus();
  }

  // A proxy may ask any meta server, and a follower hears of the group with the next heartbeat.
  absl::Status AwaitGroup(const std::string& server) const {
    const auto deadline = std::chrono::steady_clock::now() + kStartTimeout;
    rpc::MetaClient meta({.seeds = {server}, .tls = options_.tls}, Random(SystemSeed()));
    for (;;) {
      KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta.Query(kStartTimeout));
      if (reply.catalog().groups_size() > 0) return absl::OkStatus();
      if (std::chrono::steady_clock::now() > deadline) {
        return absl::DeadlineExceededError(
            fmt::format("the meta server at {} does not know the group", server));
      }
      if (WaitForSignal(kStep)) return absl::CancelledError("interrupted while starting");
    }
  }

  absl::Status Await(const DemoProcess& p, const std::string& probe) {
    auto deadline = std::chrono::steady_clock::now() + kStartTimeout;
    fmt::print("waiting for {} {} ... ", p.name, probe);
    std::fflush(stdout);
    absl::Status status;
    while (!(status = ProbeHttp(p.admin, probe)).ok()) {
      if (std::string end = supervisor_->LastEnd(p.name); !end.empty()) {
        Say("failed");
        return absl::UnavailableError(
            fmt::format("{} ended with {}: {}", p.name, end, LastLogLine(p.spec.log_path)));
      }
      if (std::chrono::steady_clock::now() > deadline) {
        Say("failed");
        return absl::DeadlineExceededError(fmt::format(
            "{} is not healthy after {} s: {}; see {}", p.name, kStartTimeout.count() / 1000,
            std::string(status.message()), p.spec.log_path));
      }
      if (WaitForSignal(kStep)) {
        Say("interrupted");
        return absl::CancelledError("interrupted while starting");
      }
    }
    Say("ok");
    return absl::OkStatus();
  }

  std::string LastLogLine(const std::string& path) const {
    absl::StatusOr<std::string> log = ReadFile(*fs_, path);
    if (!log.ok() || log->empty()) return fmt::format("see {}", path);
    while (!log->empty() && log->back() == '\n') log->pop_back();
    size_t start = log->rfind('\n');
    return fmt::format("{} (see {})", log->substr(start == std::string::npos ? 0 : start + 1),
                       path);
  }

  void WriteState(const std::vector<Supervisor::Child>& children) {
    std::string state;
    {
      MutexLock lock(mu_);
      state = DemoState(options_, listed_, children);
    }
    const absl::Status s = dir_->WriteState(state);
    if (!s.ok()) Say(fmt::format("note: {}", std::string(s.message())));
  }

  const DemoOptions options_;
  const std::unique_ptr<FileSystem> fs_;
  std::vector<DemoProcess> processes_;
  std::vector<DemoGroup> groups_;
  Mutex mu_;
  std::vector<DemoProcess> listed_ ABSL_GUARDED_BY(mu_);  // a copy for the supervisor's thread
  std::vector<Exchange> transcript_;
  std::unique_ptr<DemoDir> dir_;
  std::unique_ptr<Supervisor> supervisor_;
};

}  // namespace

absl::Status RunDemo(const DemoOptions& options) {
  KDB_ASSIGN_OR_RETURN(std::vector<DemoProcess> processes, DemoLayout(options));
  KeepNewFilesPrivate();
  return Demo(options, std::move(processes)).Run();
}

}  // namespace kdb::ctl

#include "pkg/ctl/standalone/health.h"

#include <fmt/format.h>

#include <fstream>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/ctl/demo/probe.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/ctl/standalone/client_port.h"
#include "pkg/ctl/standalone/directory.h"
#include "pkg/env/file_system.h"

namespace kdb::ctl {
namespace {

// A container's health check does not know the container's command. The directory may come from a
// file or a mount, so this takes it from the arguments of the standalone's meta server.
absl::StatusOr<std::string> FindStandaloneDir() {
  constexpr std::string_view kFlag = "--data-dir=";
  const std::unique_ptr<FileSystem> fs = NewPosixFileSystem();
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs->List("/proc"));
  std::vector<std::string> dirs;
  bool starting = false;
  for (const std::string& pid : names) {
    if (pid.find_first_not_of("0123456789") != pid.npos) continue;
    std::ifstream file(fmt::format("/proc/{}/cmdline", pid));
    std::vector<std::string> argv;
    for (std::string word; std::getline(file, word, '\0');) argv.push_back(word);
    starting = starting || StandaloneCommandOf(argv).has_value();
    for (const std::string& arg : argv) {
      if (!arg.starts_with(kFlag) || !arg.ends_with("/meta")) continue;
      std::string dir = ParentOf(arg.substr(kFlag.size()));
      if (!dir.starts_with('/')) dir = fmt::format("/proc/{}/cwd/{}", pid, dir);
      if (fs->Exists(dir + "/standalone.json").value_or(false)) dirs.push_back(dir);
    }
  }
  if (dirs.size() > 1) return absl::InvalidArgumentError("several standalones run: give --dir");
  if (!dirs.empty()) return dirs.front();
  return starting ? absl::UnavailableError("the node is starting")
                  : absl::NotFoundError("no standalone runs here");
}

}  // namespace

void StandaloneHealth::Watch(Target target) {
  MutexLock lock(mu_);
  target_ = std::move(target);
}

absl::Status StandaloneHealth::Check() {
  Target target;
  {
    MutexLock lock(mu_);
    if (!target_) return absl::UnavailableError("the node is starting");
    target = *target_;
  }
  if (target.may_write) {
    absl::Status written = ProbeWrite(target.address, target.password);
    if (!absl::IsPermissionDenied(written)) return written;
    // The user default was redefined. More tries would only fill the ACL log.
    target.may_write = false;
    Watch(target);
  }
  KDB_RETURN_IF_ERROR(ProbeHttp(target.ports.kv_admin(), "/readyz"));
  return ProbeHttp(target.ports.proxy_admin(), "/readyz");
}

absl::StatusOr<std::string> RunHealth(const std::string& dir, bool if_running) {
  const absl::StatusOr<std::string> found = dir.empty() ? FindStandaloneDir() : dir;
  if (if_running && absl::IsNotFound(found.status())) {
    return "not checked: no standalone runs here\n";
  }
  KDB_RETURN_IF_ERROR(found.status());
  KDB_ASSIGN_OR_RETURN(const StandaloneState state,
                       StandaloneDir::OfRunning(*NewPosixFileSystem(), *found));
  KDB_RETURN_IF_ERROR(ProbeHttp(InternalPorts{state.internal_port}.supervisor(), "/readyz"));
  return "healthy\n";
}

}  // namespace kdb::ctl

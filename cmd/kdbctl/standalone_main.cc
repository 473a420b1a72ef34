#include "cmd/kdbctl/standalone_main.h"

#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "cmd/kdbctl/cli.h"
#include "cmd/process/memory.h"
#include "cmd/process/process.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/standalone/small_file.h"
#include "pkg/ctl/standalone/standalone.h"
#include "pkg/ctl/standalone/volumes.h"

namespace kdb {
namespace {

ctl::Variables OwnVariables() {
  ctl::Variables variables;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const char* equals = std::strchr(*entry, '=');
    if (equals != nullptr) variables.emplace(std::string(*entry, equals - *entry), equals + 1);
  }
  return variables;
}

absl::Status PlaceOnVolume(ctl::StandaloneOptions* options) {
  std::error_code error;
  std::string dir =
      std::filesystem::weakly_canonical(std::filesystem::absolute(options->dir, error), error);
  if (error) dir = options->dir;  // the start fails later, and names the cause
  if (dir.size() > 1 && dir.ends_with('/')) dir.pop_back();
  // redis.conf usually says "dir ./", and the image of Redis works in its volume.
  if (dir == "/") dir = ctl::kImageDataDir;
  constexpr char kMounts[] = "/proc/self/mountinfo";
  const absl::StatusOr<std::string> mounts = ctl::ReadSmallFile(kMounts, /*max_kib=*/16 << 10);
  if (!mounts.ok()) return WithContext(kMounts, mounts.status());
  KDB_ASSIGN_OR_RETURN(options->dir,
                       ctl::ChooseDataDir(*NewPosixFileSystem(), ctl::ParseMounts(*mounts), dir,
                                          options->redis_files, &options->notes));
  return absl::OkStatus();
}

// `end`: the end of main's argv, which is also the end of the command's arguments.
absl::Status Standalone(const ctl::StandaloneCommand& command, char** end) {
  ctl::StandaloneHost host{.release = process::kVersion, .variables = OwnVariables()};
  KDB_ASSIGN_OR_RETURN(ctl::StandaloneOptions options,
                       ctl::ParseStandaloneArguments(command, host.variables));
  // Hides the password from `ps`.
  for (const auto& [index, offset] : options.secrets) {
    char* secret = *(end - (command.args.size() - index)) + offset;
    std::memset(secret, '*', std::strlen(secret));
  }
  if (options.help || options.version) {
    fmt::print("{}", options.help ? ctl::kStandaloneHelp : "kdbctl " + host.release + "\n");
    return absl::OkStatus();
  }
  if (command.in_image) KDB_RETURN_IF_ERROR(PlaceOnVolume(&options));
  if (options.binaries.empty()) options.binaries = OwnDirectory();
  KDB_ASSIGN_OR_RETURN(const process::Memory memory, process::ProcessMemory());
  if (memory.limited) host.memory_limit = memory.bytes;
  BlockKdbctlSignals();
  process::LimitGrpcLog(obs::NullLogger());  // a failed call names its cause
  return ctl::RunStandalone(options, host);
}

}  // namespace

void BlockKdbctlSignals() {
  process::BlockSignals();
  sigset_t chld;
  sigemptyset(&chld);
  sigaddset(&chld, SIGCHLD);
  pthread_sigmask(SIG_BLOCK, &chld, nullptr);
}

std::optional<int> RunStandaloneOrEntryPoint(int argc, char** argv) {
  if (const auto command = ctl::StandaloneCommandOf({argv, argv + argc})) {
    const absl::Status status = Standalone(*command, argv + argc);
    return status.ok() ? 0 : process::Fail("kdbctl standalone", status);
  }
  if (argc < 2 || !ctl::IsEntryPoint(argv[0])) return std::nullopt;
  ::execvp(argv[1], argv + 1);
  const std::string why = std::system_category().message(errno);
  const std::string program = argv[1];
  // A whole command in one argument may have a password in it.
  fmt::print(stderr,
             "cannot run {}{}: {}. To run one node, give redis-server and its arguments, each as "
             "one word. The image also has kdbctl, "
             "kdb-backup, kdb-kv, kdb-meta, kdb-proxy and kdb-operator\n",
             ctl::Printable(program.substr(0, program.find(' '))),
             program.find(' ') == program.npos ? "" : " ... (one argument with spaces)", why);
  return 127;
}

}  // namespace kdb

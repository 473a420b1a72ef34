#include "cmd/process/process.h"

#include <fmt/format.h>
#include <grpc/support/log.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/config/addresses.h"
#include "pkg/obs/limited_log.h"

namespace kdb::process {
namespace {

sigset_t Signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  return set;
}

}  // namespace

const char* const kVersion = KDB_VERSION;

void AddLogSettings(config::Settings& settings, LogSettings* log) {
  settings.AddChoice("log-level", &log->level, "Log level",
                     {"trace", "debug", "info", "warn", "error"});
  settings.AddChoice("log-format", &log->format, "Log format", {"text", "json"});
  settings.Add("instance", &log->instance, "Name of this process in log lines");
}

obs::Logger NewLogger(const std::string& program, const LogSettings& log) {
  auto format = log.format == "json" ? obs::LogFormat::kJson : obs::LogFormat::kText;
  obs::Logger logger = obs::NewLogger(program, log.instance, format);
  absl::Status status = obs::SetLogLevel(*logger, log.level);
  KDB_CHECK(status.ok(), "{}", std::string(status.message()));
  return logger;
}

void LimitGrpcLog(obs::Logger logger) {
  // gRPC's hook takes no argument, and its threads may log while the process exits.
  static obs::LimitedLog& log = *new obs::LimitedLog(std::move(logger));
  gpr_set_log_function([](gpr_log_func_args* line) {
    // Every good connection causes this line, because our certificates name roles and not hosts.
    if (std::string_view(line->message).starts_with("No match found for server name")) return;
    log.Warn(fmt::format("gRPC: {}", line->message), std::chrono::steady_clock::now());
  });
}

obs::Registry NewRegistry() {
  obs::Registry registry;
  registry.AddGauge("kdb_build_info", "1, with the program's version", {{"version", kVersion}})
      .Set(1);
  return registry;
}

void AddPortSettings(config::Settings& settings, rpc::ServerOptions* port) {
  using std::chrono::milliseconds;
  settings.Add("listen", &port->address, "host:port for other servers, proxies and kdbctl",
               config::IsListenAddress);
  settings.Add("max-connections", &port->max_connections,
               "Maximum number of connections to the listen port", 16, 1'000'000);
  settings.AddDuration(
      "preface-timeout", &port->preface_timeout,
      "Close a new connection that does not identify its protocol within this time",
      milliseconds(100), milliseconds(600'000));
}

uint64_t FitToDescriptors(spdlog::logger& logger, uint64_t reserved, const std::string& setting,
                          uint64_t* connections) {
  rlimit limit{};
  KDB_CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0, "{}", errno);
  const rlim_t soft = std::exchange(limit.rlim_cur, limit.rlim_max);
  if (setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = soft;
  const uint64_t all = limit.rlim_cur;
  const uint64_t room = std::max(all - std::min(all, reserved), all / 2);
  if (room >= *connections) return room;
  logger.warn(
      "{} is {}, not {}: this process can open only {} files (ulimit -n) and needs some of them "
      "for other purposes",
      setting, room, *connections, all);
  *connections = room;
  return room;
}

void BlockSignals() {
  signal(SIGPIPE, SIG_IGN);
  sigset_t set = Signals();
  KDB_CHECK(pthread_sigmask(SIG_BLOCK, &set, nullptr) == 0);
}

void WaitForSignal(spdlog::logger& logger) {
  sigset_t set = Signals();
  int received = 0;
  KDB_CHECK(sigwait(&set, &received) == 0);
  logger.info("{}: stopping", received == SIGINT ? "SIGINT" : "SIGTERM");
  signal(SIGINT, SIG_DFL);
  signal(SIGTERM, SIG_DFL);
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

void Die(spdlog::logger& logger, const absl::Status& status) {
  logger.critical("{}", std::string(status.message()));
  logger.flush();
  _exit(1);
}

int Fail(const std::string& program, const absl::Status& status) {
  fmt::print(stderr, "{}: {}\n", program, std::string(status.message()));
  return absl::IsInvalidArgument(status) ? 2 : 1;
}

}  // namespace kdb::process

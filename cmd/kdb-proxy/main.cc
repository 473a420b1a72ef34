// kdb-proxy: the stateless front door: RESP, and the KV API over gRPC.

#include <fmt/format.h>

#include "cmd/process/memory_watch.h"
#include "cmd/process/process.h"
#include "cmd/process/proxy_sizes.h"
#include "cmd/process/settings_metric.h"
#include "cmd/process/tls_files.h"
#include "pkg/acl/disabled_commands.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/config/addresses.h"
#include "pkg/obs/admin_http.h"
#include "pkg/proxy/proxy_server.h"
#include "pkg/wire/limits.h"

namespace kdb {
namespace {

using std::chrono::milliseconds;

constexpr char kProgram[] = "kdb-proxy";

struct Flags {
  proxy::ProxyOptions proxy;
  std::string admin_listen = "127.0.0.1:9079";
  std::string disabled_commands;
  milliseconds drain{10'000};
  process::LogSettings log;
  process::TlsSettings tls;
  process::TlsSettings client_tls;
};

void AddAccessSettings(config::Settings& s, Flags* f) {
  s.Add("password-file", &f->proxy.password_file,
        "File with the default user's passwords, one per line, reloaded when it changes; empty: no "
        "password");
  s.Add("extra-password-file", &f->proxy.extra_password_file,
        "File with more passwords beside those of password-file; it may be missing or empty");
  s.AcceptVariable("extra-password-file");
  s.Add("protected-mode", &f->proxy.protected_mode,
        "While clients need no password and no certificate, serve only those on loopback");
  s.AcceptVariable("protected-mode");
  s.AddPhrases(
      "disable-commands", &f->disabled_commands,
      "Commands that no user may run, even in transactions and scripts, comma-separated, as in "
      "FLUSHALL,FLUSHDB. Clients get -NOPERM",
      [](const std::string& text) { return acl::ParseDisabledCommands(text).status(); });
  s.AcceptVariable("disable-commands");
}

void AddSettings(config::Settings& s, Flags* f) {
  s.Add("listen", &f->proxy.listen, "host:port for Redis clients, comma-separated if several",
        config::IsListenAddress);
  s.Add("kv-listen", &f->proxy.kv_listen, "host:port of the KV API (gRPC); empty: not served",
        config::IsListenAddressOrNone);
  s.Add("admin-listen", &f->admin_listen, "host:port of metrics and probes (HTTP)",
        config::IsListenAddress);
  s.Add("meta", &f->proxy.meta_seeds, "host:port of meta servers, comma-separated",
        config::IsPeerAddress);
  s.Add("kv", &f->proxy.kv_seeds,
        "host:port of kv servers, which provide the catalog while meta is down",
        config::IsPeerAddress);
  s.Add("cluster", &f->proxy.cluster_id,
        "Cluster id; empty: taken from the first catalog received");
  s.AddChoice("redis-mode", &f->proxy.redis_mode,
              "Mode that clients see (in cluster mode, one node owns all slots)",
              {"standalone", "cluster"});
  s.Add("cluster-announce", &f->proxy.cluster_announce,
        "host:port that Redis Cluster clients should connect to; empty: the address of the "
        "client's connection",
        [](const std::string& text) {
          return text.empty() ? absl::OkStatus() : config::IsPeerAddress(text);
        });
  s.Add("io-threads", &f->proxy.io_threads, "Maximum number of threads that serve clients", 1, 256);
  AddAccessSettings(s, f);
  process::AddClientTlsSettings(s, &f->client_tls);
  process::AddTlsSettings(s, &f->tls);
  s.AddDuration("deadline", &f->proxy.deadline,
                "Time limit for a command. The reply is then -TIMEOUT, or -UNKNOWN if the command "
                "may have run",
                milliseconds(100), milliseconds(600'000));
  s.Add("strict-order", &f->proxy.strict_order,
        "Run all pipelined commands of a connection in order, even on different slots. Each change "
        "of shard group then costs a round trip");
  s.Add("ordered-deletes", &f->proxy.ordered_deletes,
        "Make a pipelined delete wait for its connection's earlier writes in other shard groups; "
        "false: faster, but the release of a lock can pass the write before it");
  s.AcceptVariable("ordered-deletes");
  s.Add("atomic-multi-key", &f->proxy.atomic_multi_key,
        "Keep MSET, DEL, UNLINK, MGET and EXISTS atomic across shard groups; false: faster, but "
        "atomic only within each group");
  s.Add("max-clients", &f->proxy.max_clients, "Maximum number of client connections", 1, 1'000'000);
  s.AddBytes("max-bulk", &f->proxy.max_bulk_bytes, "Largest argument of a command, such as a value",
             1 << 10, wire::kMaxRequestBytes);
  s.AddBytes("max-request", &f->proxy.max_request_bytes, "Largest command with all its arguments",
             1 << 10, wire::kMaxRequestBytes);
  s.AddBytes("max-key", &f->proxy.max_key_bytes,
             "Largest key that a command may create; longer ones stay readable", 256,
             wire::kMaxRequestBytes);
  s.AddBytes("max-input-total", &f->proxy.max_input_total_bytes,
             "Memory for the requests and open transactions of all clients; above it, clients wait",
             1 << 20, 64ull << 30);
  s.AddBytes("max-output", &f->proxy.max_output_bytes,
             "Maximum size of replies waiting for one client; above it, the client is disconnected",
             1 << 16, 4ull << 30);
  s.AddBytes("max-output-total", &f->proxy.max_output_total_bytes,
             "Maximum size of replies waiting for all clients; above it, the clients with the most "
             "are disconnected",
             1 << 20, 64ull << 30);
  s.AddBytes("max-queued", &f->proxy.max_queued_bytes,
             "Maximum size of commands waiting for a reply, per I/O thread", 1 << 20, 4ull << 30);
  s.AddDuration("drain", &f->drain, "How long to wait for commands in flight after SIGTERM",
                milliseconds(0), milliseconds(600'000));
  process::AddLogSettings(s, &f->log);
}

void FitToMemory(const process::Memory& memory, proxy::ProxyOptions* options) {
  const process::ProxySizes sizes = process::ProxySizesFor(memory);
  options->max_input_total_bytes = sizes.max_input_total;
  options->max_queued_bytes = sizes.max_queued;
  options->max_output_bytes = sizes.max_output;
  options->max_output_total_bytes = sizes.max_output_total;
}

absl::Status Run(int argc, char** argv) {
  Flags flags;
  KDB_ASSIGN_OR_RETURN(const process::Memory memory, process::ProcessMemory());
  FitToMemory(memory, &flags.proxy);
  config::Settings settings(kProgram, "The ERaftKDB proxy: serves Redis clients and the KV API.",
                            process::kVersion);
  AddSettings(settings, &flags);
  KDB_ASSIGN_OR_RETURN(auto outcome, settings.Parse(argc, argv));
  if (outcome == config::Settings::Outcome::kExit) return absl::OkStatus();
  proxy::ProxyOptions& options = flags.proxy;
  if (options.meta_seeds.empty() && options.kv_seeds.empty()) {
    return absl::InvalidArgumentError(
        "--meta or --kv is required: the proxy loads the catalog from these servers");
  }
  if (options.password_file.empty() && !options.extra_password_file.empty()) {
    return absl::InvalidArgumentError("--extra-password-file needs --password-file");
  }
  KDB_ASSIGN_OR_RETURN(options.disabled_commands,
                       acl::ParseDisabledCommands(flags.disabled_commands));
  options.version = process::kVersion;
  if (!flags.log.instance.empty()) options.name = flags.log.instance;

  process::BlockSignals();
  obs::Logger logger = process::NewLogger(kProgram, flags.log);
  process::LimitGrpcLog(logger);
  options.room_for_clients = process::FitToDescriptors(*logger, process::kProxyDescriptors,
                                                       "max-clients", &options.max_clients);
  SystemClock clock;
  obs::Registry metrics = process::NewRegistry();
  const process::MemoryWatch memory_watch(memory, metrics);
  process::ExportSettings(settings, metrics);
  process::TlsFiles tls_files(clock, metrics, logger);
  KDB_ASSIGN_OR_RETURN(options.tls, tls_files.ForCluster(flags.tls, tls::Role::kProxy));
  KDB_ASSIGN_OR_RETURN(options.client_tls, tls_files.ForClients(flags.client_tls));
  proxy::ProxyServer server(options, clock, Random(SystemSeed()), metrics, logger);
  KDB_RETURN_IF_ERROR(server.Start());
  auto ready = [&] { return server.readiness(); };
  auto live = [&] {
    return server.alive() ? absl::OkStatus() : absl::UnavailableError("an I/O thread is stuck");
  };
  KDB_ASSIGN_OR_RETURN(
      auto http, obs::AdminHttp::Start(flags.admin_listen, metrics,
                                       {.live = live, .ready = ready, .started = absl::OkStatus}));
  logger->info("serving Redis clients on port {}, metrics on port {}", server.port(), http->port());
  process::WaitForSignal(*logger);
  if (!server.Drain(flags.drain)) {
    logger->warn("closed connections with commands still in flight after {} ms",
                 flags.drain.count());
  }
  server.Stop();
  return absl::OkStatus();
}

}  // namespace
}  // namespace kdb

int main(int argc, char** argv) {
  absl::Status status = kdb::Run(argc, argv);
  return status.ok() ? 0 : kdb::process::Fail(kdb::kProgram, status);
}

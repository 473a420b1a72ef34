// kdb-operator: makes KDBCluster resources of Kubernetes into running clusters.
#include <unistd.h>

#include <chrono>
#include <memory>

#include "cmd/process/memory_watch.h"
#include "cmd/process/process.h"
#include "operator/controller/elector.h"
#include "operator/kube/http_api.h"
#include "operator/tasks/rpc_database.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/config/addresses.h"
#include "pkg/obs/admin_http.h"

namespace kdb {
namespace {

constexpr char kProgram[] = "kdb-operator";
constexpr char kOpenShiftApi[] = "security.openshift.io/v1";

struct Flags {
  std::string admin_listen = ":9080";
  controller::OperatorOptions options;
  kube::ApiServer server;
  std::string lease_namespace;
  std::chrono::milliseconds lease_deadline = controller::Lease::kDefaultDeadline;
  process::LogSettings log;
};

void AddSettings(config::Settings& s, Flags* f) {
  s.Add("namespaces", &f->options.namespaces,
        "Namespaces whose KDBClusters are managed, comma-separated; empty: all");
  s.Add("lease-namespace", &f->lease_namespace,
        "The operator's namespace: it has the Lease, and NetworkPolicies admit the operator from "
        "it; empty: this pod's");
  s.AddDuration("lease-deadline", &f->lease_deadline,
                "The operator exits if it cannot renew its Lease for this long; another operator "
                "takes over after 1.5 times as long",
                std::chrono::seconds(5), std::chrono::minutes(10));
  s.Add("admin-listen", &f->admin_listen, "host:port of metrics and probes (HTTP)",
        config::IsListenAddress);
  s.Add(
      "api-server", &f->server.url,
      "URL of the Kubernetes API, such as that of `kubectl proxy`; empty: the in-cluster address");
  s.Add("token-file", &f->server.token_file, "File with the token for --api-server");
  s.Add("ca-file", &f->server.ca_file, "File with the certificate authority of --api-server");
  process::AddLogSettings(s, &f->log);
}

absl::Status FindServer(Flags* flags) {
  if (flags->server.url.empty()) {
    KDB_ASSIGN_OR_RETURN(kube::InCluster cluster, kube::FindCluster());
    flags->server = cluster.server;
    if (flags->lease_namespace.empty()) flags->lease_namespace = cluster.ns;
  }
  while (flags->server.url.ends_with("/")) flags->server.url.pop_back();
  if (flags->lease_namespace.empty()) {
    return absl::InvalidArgumentError("--lease-namespace is required with --api-server");
  }
  return absl::OkStatus();
}

std::string Holder() {
  char host[256] = "";
  gethostname(host, sizeof(host) - 1);
  return fmt::format("{}_{:016x}", host, Random(SystemSeed()).Next());
}

absl::Status Serve(const Flags& flags) {
  process::BlockSignals();
  obs::Logger logger = process::NewLogger(kProgram, flags.log);
  SystemClock clock;
  obs::Registry metrics = process::NewRegistry();
  KDB_ASSIGN_OR_RETURN(const process::Memory memory, process::ProcessMemory());
  const process::MemoryWatch memory_watch(memory, metrics);
  obs::Gauge& leading =
      metrics.AddGauge("kdb_operator_leading", "1 while this operator holds the lease and works");
  KDB_ASSIGN_OR_RETURN(
      auto http, obs::AdminHttp::Start(
                     flags.admin_listen, metrics,
                     {.live = absl::OkStatus, .ready = absl::OkStatus, .started = absl::OkStatus}));
  kube::HttpApi api(flags.server);
  kube::HttpApi lease_api(flags.server);  // works while the other one stops
  auto open_database = [&](const std::string& seed, const std::string& cluster_id) {
    return std::make_unique<tasks::RpcDatabase>(clock, seed, cluster_id);
  };
  controller::OperatorOptions options = flags.options;
  options.platform.operator_namespace = flags.lease_namespace;
  KDB_ASSIGN_OR_RETURN(options.platform.assigns_ids, api.Serves(kOpenShiftApi));
  auto start = [&] {
    logger->info("acquired the lease; managing clusters");
    leading.Set(1);
    return std::make_unique<controller::Operator>(options, api, open_database, clock, metrics,
                                                  logger);
  };
  auto lost = [&] { process::Die(*logger, absl::AbortedError("lost the lease: starting over")); };
  controller::Lease lease(lease_api, clock, flags.lease_namespace, kProgram, Holder(),
                          std::chrono::ceil<std::chrono::seconds>(flags.lease_deadline));
  controller::Elector elector(lease, start, lost);
  logger->info("using the API server at {}, metrics on port {}", flags.server.url, http->port());
  process::WaitForSignal(*logger);
  return absl::OkStatus();
}

absl::Status Run(int argc, char** argv) {
  Flags flags;
  config::Settings settings(kProgram,
                            "Runs an ERaftKDB cluster for each KDBCluster resource in Kubernetes.",
                            process::kVersion);
  AddSettings(settings, &flags);
  KDB_ASSIGN_OR_RETURN(auto outcome, settings.Parse(argc, argv));
  if (outcome == config::Settings::Outcome::kExit) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(FindServer(&flags));
  return Serve(flags);
}

}  // namespace
}  // namespace kdb

int main(int argc, char** argv) {
  absl::Status status = kdb::Run(argc, argv);
  return status.ok() ? 0 : kdb::process::Fail(kdb::kProgram, status);
}

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "pkg/base/status.h"
#include "pkg/ctl/demo/demo.h"

namespace kdb::ctl {
namespace {

constexpr uint64_t kMetaServers = 3;
constexpr uint64_t kMostPerKind = 10;
enum Offset : uint64_t {
  kProxy = 0,
  kKvApi = 10,
  kMeta = 20,
  kKv = 30,
  kProxyAdmin = 40,
  kMetaAdmin = 50,
  kKvAdmin = 60,
  kEnd = 70
};

// The offset after the ports of groups 1 to `gid`.
uint64_t EndOfGroup(uint64_t gid) { return kEnd + 2 * kMostPerKind * (gid - 1); }

absl::Status CheckPortRange(uint64_t port, uint64_t last_gid) {
  const uint64_t highest =
      65536 - std::min<uint64_t>(65536, EndOfGroup(std::min<uint64_t>(65536, last_gid)));
  if (port > 0 && port <= highest) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("--port {} is out of range: 1 to {}", port, highest));
}

class Layout {
 public:
  explicit Layout(const DemoOptions& options) : options_(options) {
    for (uint64_t i = 0; i < kMetaServers; ++i) meta_.push_back(Address(kMeta, i));
    for (uint64_t i = 0; i < options.replicas; ++i) kv_.push_back(Address(kKv, i));
  }

  DemoProcess Meta(uint64_t i) const {
    DemoProcess p = Server("meta", "meta", i, kMeta, kMetaAdmin, /*stop_rank=*/2);
    AddFlags(&p, {"--data-dir", p.dir, "--listen", p.address, "--admin-listen", p.admin});
    AddFlags(&p, options_.meta_flags);
    return p;
  }
  DemoProcess Kv(uint64_t gid, uint64_t i) const {
    DemoProcess p = gid == 1 ? Server("kv", "kv", i, kKv, kKvAdmin, /*stop_rank=*/1)
                             : Server("kv", fmt::format("kv-{}", gid), i, EndOfGroup(gid - 1),
                                      EndOfGroup(gid - 1) + kMostPerKind, /*stop_rank=*/1);
    p.gid = gid;
    AddFlags(&p, {"--data-dir", p.dir, "--listen", p.address, "--admin-listen", p.admin, "--meta",
                  fmt::format("{}", fmt::join(meta_, ","))});
    // A demo shares its disk with everything else: a share of it says little.
    AddFlags(&p, {"--disk-warn", "100", "--disk-full", "100"});
    AddFlags(&p, options_.kv_flags);
    return p;
  }
  DemoProcess Proxy(uint64_t i) const {
    DemoProcess p = Server("proxy", "proxy", i, kProxy, kProxyAdmin, /*stop_rank=*/0);
    p.dir.clear();
    p.kv_api = Address(kKvApi, i);
    AddFlags(&p, {"--listen", p.address, "--admin-listen", p.admin, "--kv-listen", p.kv_api,
                  "--meta", fmt::format("{}", fmt::join(meta_, ",")), "--kv",
                  fmt::format("{}", fmt::join(kv_, ","))});
    AddFlags(&p, options_.proxy_flags);
    return p;
  }

 private:
  std::string Address(uint64_t offset, uint64_t i) const {
    return fmt::format("127.0.0.1:{}", options_.port + offset + i);
  }
  DemoProcess Server(const std::string& kind, const std::string& prefix, uint64_t i,
                     uint64_t offset, uint64_t admin, int stop_rank) const {
    DemoProcess p;
    p.name = fmt::format("{}-{}", prefix, i);
    p.kind = kind;
    p.address = Address(offset, i);
    p.admin = Address(admin, i);
    p.dir = fmt::format("{}/{}", options_.dir, p.name);
    p.spec = {.name = p.name,
              .argv = {fmt::format("{}/kdb-{}", options_.binaries, kind), "--instance", p.name},
              .log_path = fmt::format("{}/logs/{}.log", options_.dir, p.name),
              .stop_rank = stop_rank};
    return p;
  }
  static void AddFlags(DemoProcess* p, const std::vector<std::string>& flags) {
    p->spec.argv.insert(p->spec.argv.end(), flags.begin(), flags.end());
  }

  const DemoOptions& options_;
  std::vector<std::string> meta_, kv_;
};

}  // namespace

absl::StatusOr<std::vector<DemoProcess>> DemoLayout(const DemoOptions& options) {
  if (options.groups == 0 || options.groups > kMostPerKind) {
    return absl::InvalidArgumentError(
        fmt::format("--groups {} is out of range: 1 to {}", options.groups, kMostPerKind));
  }
  KDB_RETURN_IF_ERROR(CheckPortRange(options.port, options.groups));
  if (options.replicas == 0 || options.replicas > kMostPerKind || options.proxies == 0 ||
      options.proxies > kMostPerKind) {
    return absl::InvalidArgumentError(
        fmt::format("--replicas and --proxies are out of range: 1 to {}", kMostPerKind));
  }
  Layout layout(options);
  std::vector<DemoProcess> processes;
  for (uint64_t i = 0; i < kMetaServers; ++i) processes.push_back(layout.Meta(i));
  for (uint64_t i = 0; i < options.replicas; ++i) processes.push_back(layout.Kv(1, i));
  for (uint64_t i = 0; i < options.proxies; ++i) processes.push_back(layout.Proxy(i));
  return processes;
}

absl::StatusOr<std::vector<DemoProcess>> DemoGroupLayout(const DemoOptions& options, uint64_t gid) {
  KDB_RETURN_IF_ERROR(CheckPortRange(options.port, gid));
  const Layout layout(options);
  std::vector<DemoProcess> processes;
  for (uint64_t i = 0; i < options.replicas; ++i) processes.push_back(layout.Kv(gid, i));
  return processes;
}

std::vector<DemoGroup> ChooseDemoGroups(const catalog::Catalog& catalog, uint64_t count,
                                        absl::FunctionRef<bool(uint64_t gid)> has_data) {
  std::set<uint64_t> taken(catalog.retired().begin(), catalog.retired().end());
  std::vector<DemoGroup> groups;
  uint64_t staying = 0;
  for (const catalog::Group& group : catalog.groups()) {
    taken.insert(group.gid());
    if (group.gid() != 1 && !has_data(group.gid())) continue;
    groups.push_back({group.gid(), group.state() == catalog::Group::LEAVING ||
                                       group.state() == catalog::Group::ABANDONED});
    if (!groups.back().leaving) ++staying;
  }
  for (uint64_t gid = 1; staying < count; ++gid) {
    if (taken.contains(gid)) continue;
    groups.push_back({gid});
    ++staying;
  }
  std::sort(groups.begin(), groups.end(),
            [](const auto& a, const auto& b) { return a.gid < b.gid; });
  return groups;
}

std::string DemoState(const DemoOptions& options, const std::vector<DemoProcess>& processes,
                      const std::vector<Supervisor::Child>& children) {
  nlohmann::json state{{"port", options.port}, {"supervisor_pid", getpid()}};
  for (const DemoProcess& p : processes) {
    nlohmann::json process{{"name", p.name},         {"kind", p.kind},     {"address", p.address},
                           {"admin", p.admin},       {"pid", 0},           {"restarts", 0},
                           {"log", p.spec.log_path}, {"argv", p.spec.argv}};
    if (!p.dir.empty()) process["data"] = p.dir;
    if (!p.kv_api.empty()) process["kv_api"] = p.kv_api;
    if (p.gid != 0) process["group"] = p.gid;
    for (const Supervisor::Child& child : children) {
      if (child.name != p.name) continue;
      process["pid"] = child.pid;
      process["restarts"] = child.restarts;
    }
    state["processes"].push_back(std::move(process));
  }
  return state.dump(2) + "\n";
}

std::string HowToConnect(const DemoOptions& options, const std::vector<DemoProcess>& processes) {
  std::vector<std::string> meta, redis, kv_api, metrics;
  bool several_groups = false;
  for (const DemoProcess& p : processes) {
    several_groups = several_groups || p.gid > 1;
    metrics.push_back(fmt::format("http://{}/metrics", p.admin));
    if (p.kind == "meta") meta.push_back(p.address);
    if (p.kind != "proxy") continue;
    redis.push_back(p.address);
    kv_api.push_back(p.kv_api);
  }
  std::string text = fmt::format("\nready: redis-cli -p {}\n", options.port);
  if (redis.size() > 1) text += fmt::format("proxies: {}\n", fmt::join(redis, " "));
  text += fmt::format("KV API (gRPC): {}\n", fmt::join(kv_api, " "));
  text += fmt::format("status:  kdbctl --meta {} status\n", fmt::join(meta, ","));
  if (several_groups) {
    text += fmt::format("scale:   kdbctl --meta {} rebalance\n", fmt::join(meta, ","));
  }
  text += fmt::format("logs:    {0}/logs\ndata:    {0}\n", options.dir);
  text += fmt::format("metrics: {}\n", fmt::join(metrics, " "));
  return text + "Ctrl-C stops the cluster; its data is kept for the next run";
}

}  // namespace kdb::ctl

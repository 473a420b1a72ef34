#include "pkg/ctl/standalone/plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>

#include <algorithm>

namespace kdb::ctl {
namespace {

constexpr uint64_t kLeastMemory = 120 << 20;  // a little under 128 MB
constexpr uint64_t kMetaAndSupervisorMemory = 24 << 20;
constexpr uint64_t kDefaultMaxValue = 16 << 20;
constexpr uint64_t kKvMemoryOfFullOps = 512 << 20;  // with less, kdb-kv lowers op-memory

// The only voter waits 10 to 20 ticks after a restart. A shorter tick costs CPU while idle.
constexpr char kStandaloneTick[] = "--tick=20ms";

std::string FlagName(const std::string& flag) { return flag.substr(0, flag.find('=')); }

// Appends `extra` to `defaults`, and drops the defaults that it names.
std::vector<std::string> WithOverrides(std::vector<std::string> defaults,
                                       const std::vector<std::string>& extra) {
  for (const std::string& flag : extra) {
    std::erase_if(defaults, [&](const std::string& d) { return FlagName(d) == FlagName(flag); });
  }
  defaults.insert(defaults.end(), extra.begin(), extra.end());
  return defaults;
}

ChildSpec StandaloneChild(const StandalonePlan& plan, const std::string& name, int stop_rank,
                          uint64_t memory, const std::vector<std::string>& fixed,
                          const std::vector<std::string>& flags) {
  ChildSpec spec;
  spec.name = name;
  spec.stop_rank = stop_rank;
  spec.orphan_signal = SIGKILL;  // a draining server would keep the next start from its ports
  spec.argv = {plan.options.binaries + "/" + name, "--log-level=" + plan.options.log_level};
  spec.argv.insert(spec.argv.end(), fixed.begin(), fixed.end());
  spec.argv.insert(spec.argv.end(), flags.begin(), flags.end());
  Variables variables = plan.variables;
  variables.erase("KDB_PASSWORD");
  variables.erase("KDB_DISABLE_COMMANDS");  // only the clients' proxy gets the list, as a flag
  variables.erase("KDB_PROTECTED_MODE");    // an argument may have overridden it
  if (memory != 0) variables["KDB_MEMORY_LIMIT"] = std::to_string(memory);
  spec.environment.emplace();
  for (const auto& [key, value] : variables) {
    spec.environment->push_back(fmt::format("{}={}", key, value));
  }
  return spec;
}

std::vector<std::string> MemberFlags(const StandaloneOptions& options) {
  std::vector<std::string> flags = {kStandaloneTick};
  if (options.accept_data_loss) flags.emplace_back("--accept-data-loss");
  return flags;
}

}  // namespace

std::vector<uint16_t> InternalPorts::All() const {
  std::vector<uint16_t> ports;
  for (int offset = 0; offset <= 60; offset += 10) {
    ports.push_back(static_cast<uint16_t>(base + offset));
  }
  return ports;
}

std::vector<InternalPorts> InternalPortChoices(uint16_t preferred, uint16_t last,
                                               uint16_t client_port) {
  std::vector<InternalPorts> choices = {{preferred}, {last}};
  // Above the demo's ports, and below those that Linux gives to outgoing connections.
  for (int i = 0; i < 100; ++i) {
    choices.push_back({static_cast<uint16_t>(12'600 + i / 10 * 100 + i % 10)});
  }
  std::erase_if(choices, [client_port](const InternalPorts& ports) {
    const std::vector<uint16_t> all = ports.All();
    return ports.base == 0 || std::find(all.begin(), all.end(), client_port) != all.end();
  });
  return choices;
}

absl::StatusOr<MemoryShares> ShareMemory(uint64_t limit, uint64_t max_memory) {
  if (limit != 0 && limit < kLeastMemory) {
    return absl::FailedPreconditionError(
        fmt::format("the memory limit is only {} MiB: raise it to 128 MiB or more", limit >> 20));
  }
  uint64_t total = max_memory == 0 ? limit : std::max(max_memory, kLeastMemory);
  if (limit != 0) total = std::min(total, limit);
  if (total == 0) return MemoryShares();
  const uint64_t rest = total - kMetaAndSupervisorMemory;
  // A large value is in memory many times on its way through the proxy, the log and the engine.
  // So each MiB of a value takes 32 MiB, beyond the 96 MiB that small values need under load.
  uint64_t max_value = limit == 0 ? 0 : std::max<uint64_t>((limit >> 25) - 3, 1) << 20;
  if (max_value >= kDefaultMaxValue) max_value = 0;
  return MemoryShares{.kv = rest - rest / 4, .proxy = rest / 4, .max_value = max_value};
}

uint64_t DiskFullPercent(const FileSystem::Space& space) {
  constexpr uint64_t kKeepFree = 2ull << 30;
  const uint64_t total = std::max<uint64_t>(space.total_bytes, 1);
  return 100 - std::clamp<uint64_t>((100 * kKeepFree + total - 1) / total, 1, 8);
}

ChildSpec StandalonePlan::Meta() const {
  std::vector<std::string> flags = MemberFlags(options);
  if (!options.finalize_after.empty()) {
    flags.push_back("--finalize-after=" + options.finalize_after);
  }
  return StandaloneChild(*this, "kdb-meta", /*stop_rank=*/2, /*memory=*/0,
                         {"--data-dir=" + options.dir + "/meta", "--listen=" + ports.meta(),
                          "--admin-listen=" + ports.meta_admin()},
                         flags);
}

ChildSpec StandalonePlan::Kv() const {
  // A slow disk must not make the only member unready. A start reads whole log segments, so small
  // ones save time and memory.
  std::vector<std::string> defaults = {"--fsync-stall=60s", "--segment-size=4MiB",
                                       fmt::format("--disk-warn={}", disk_full_percent - 4),
                                       fmt::format("--disk-full={}", disk_full_percent)};
  for (const std::string& flag : MemberFlags(options)) defaults.push_back(flag);
  if (memory.max_value != 0) {
    defaults.push_back(fmt::format("--op-memory={}", 3 * memory.max_value));
    defaults.push_back(fmt::format("--max-in-flight={}", 2 * memory.max_value));
    // A restart holds the whole unflushed log in memory, so that must fit under the limit.
    defaults.push_back(fmt::format("--flush-log={}", 4 * memory.max_value + (4 << 20)));
  } else if (memory.kv != 0 && memory.kv < kKvMemoryOfFullOps) {
    // The container has room for the largest request, and --maxmemory only lowers the caches.
    defaults.emplace_back("--op-memory=48MiB");
  }
  return StandaloneChild(*this, "kdb-kv", /*stop_rank=*/1, memory.kv,
                         {"--data-dir=" + options.dir + "/kv", "--listen=" + ports.kv(),
                          "--admin-listen=" + ports.kv_admin(), "--meta=" + ports.meta()},
                         WithOverrides(defaults, options.kv_flags));
}

ChildSpec StandalonePlan::Proxy(const std::string& cluster_id) const {
  std::vector<std::string> fixed = {
      fmt::format("--listen={}", fmt::join(listen, ",")), "--admin-listen=" + ports.proxy_admin(),
      "--meta=" + ports.meta(), "--kv=" + ports.kv(), "--cluster=" + cluster_id};
  if (!password_path.empty()) fixed.push_back("--password-file=" + password_path);
  // `docker stop` kills after 10 s, and the other servers stop after this one.
  std::vector<std::string> defaults = {"--drain=3s", "--kv-listen=" + ports.kv_api()};
  if (!options.disabled_commands.empty()) {
    defaults.push_back(
        fmt::format("--disable-commands={}", fmt::join(options.disabled_commands, ",")));
  }
  if (memory.max_value != 0) {
    defaults.push_back(fmt::format("--max-bulk={}", memory.max_value));
    defaults.push_back(fmt::format("--max-request={}", 2 * memory.max_value));
    defaults.push_back(fmt::format("--max-queued={}", 2 * memory.max_value));
    defaults.push_back(fmt::format("--max-input-total={}", 4 * memory.max_value));
    // The reply of any write fits, because that is at most op-memory.
    const uint64_t output = 2 * memory.max_value + (16 << 20);
    defaults.push_back(fmt::format("--max-output={}", output));
    defaults.push_back(fmt::format("--max-output-total={}", output));
  }
  if (!options.protected_mode) defaults.emplace_back("--protected-mode=false");
  return StandaloneChild(*this, "kdb-proxy", /*stop_rank=*/0, memory.proxy, fixed,
                         WithOverrides(defaults, options.proxy_flags));
}

ChildSpec StandalonePlan::SetupProxy(const std::string& cluster_id) const {
  StandalonePlan plan = *this;
  plan.listen = {ports.kv_api()};
  plan.options.disabled_commands.clear();
  std::erase_if(plan.options.proxy_flags, [](const std::string& flag) {
    return !flag.starts_with("--max-") || flag.starts_with("--max-clients");
  });
  ChildSpec proxy = plan.Proxy(cluster_id);
  std::erase(proxy.argv, "--kv-listen=" + ports.kv_api());
  return proxy;
}

ChildSpec StandalonePlan::ImportProxy(const std::string& cluster_id,
                                      const std::string& secret_path) const {
  StandalonePlan plan = *this;
  plan.password_path = secret_path;
  return plan.SetupProxy(cluster_id);
}

ChildSpec StandalonePlan::Import(const std::string& dump, const std::string& password) const {
  ChildSpec spec;
  spec.name = "kdb-backup";
  spec.log_path = options.dir + "/import.log";
  spec.orphan_signal = SIGKILL;
  spec.argv = {options.binaries + "/" + spec.name, "import", "--to=" + ports.kv_api(), "--", dump};
  // The standalone's own variables would make it log in as another user, or use TLS.
  spec.environment = std::vector{"KDB_PASSWORD=" + password};
  for (const auto& [key, value] : variables) {
    if (!key.starts_with("KDB_")) spec.environment->push_back(fmt::format("{}={}", key, value));
  }
  return spec;
}

}  // namespace kdb::ctl

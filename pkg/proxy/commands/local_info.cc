#include "pkg/proxy/commands/local_info.h"

#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <optional>

#include "pkg/base/allocated_bytes.h"
#include "pkg/redis/databases.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

struct Facts {
  const ProxyContext& proxy;
  const CommandUsage& usage;
  const Traffic& rate;
  const ExpiredCounts& expired;
  const std::optional<LimitSummary>& limit;
};

struct Section {
  std::string_view name;  // lower case
  std::string (*text)(const Facts& facts);
  bool by_default = true;
};

int64_t UptimeSeconds(const ProxyContext& proxy) {
  return std::chrono::duration_cast<std::chrono::seconds>(proxy.clock.Monotonic() -
                                                          proxy.info.started)
      .count();
}

std::string OperatingSystem() {
  utsname name{};
  uname(&name);
  return fmt::format("{} {} {}", name.sysname, name.release, name.machine);
}

std::string ServerSection(const Facts& facts) {
  const ProxyContext& proxy = facts.proxy;
  int64_t uptime = UptimeSeconds(proxy);
  return fmt::format(
      "# Server\r\nredis_version:{}\r\neraftkdb_version:{}\r\nredis_mode:{}\r\n"
      "os:{}\r\narch_bits:64\r\nmultiplexing_api:epoll\r\nprocess_id:{}\r\nrun_id:{}\r\ntcp_port:{}"
      "\r\nserver_time_usec:{}\r\n"
      "uptime_in_seconds:{}\r\nuptime_in_days:{}\r\n",
      kRedisVersion, proxy.info.version, proxy.info.cluster_mode ? "cluster" : "standalone",
      OperatingSystem(), getpid(), proxy.info.run_id, proxy.info.port,
      proxy.clock.WallMillis() * 1000, uptime, uptime / 86400);
}

// The largest buffers are left out, because they take a look at each client. CLIENT LIST has them.
std::string ClientsSection(const Facts& facts) {
  const ProxyInfo& info = facts.proxy.info;
  const BlockedCounts blocked = facts.proxy.clients.blocked();
  return fmt::format(
      "# Clients\r\nconnected_clients:{}\r\ncluster_connections:0\r\nmaxclients:{}\r\n"
      "blocked_clients:{}\r\ntracking_clients:{}\r\nclients_in_timeout_table:{}\r\n"
      "total_blocking_keys:{}\r\ntotal_blocking_keys_on_nokey:{}\r\n",
      info.connected.load(), info.max_clients.load(), blocked.clients + info.paused_clients.load(),
      info.tracking.clients.load(), blocked.with_timeout, blocked.keys, blocked.group_keys);
}

size_t ResidentBytes() {
  std::ifstream statm("/proc/self/statm");
  size_t total = 0, resident = 0;
  statm >> total >> resident;
  return resident * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}

std::string Human(size_t bytes) {
  constexpr std::string_view kUnits = "BKMGT";
  auto size = static_cast<double>(bytes);
  size_t unit = 0;
  for (; size >= 1024 && unit + 1 < kUnits.size(); ++unit) size /= 1024;
  return unit == 0 ? fmt::format("{}B", bytes) : fmt::format("{:.2f}{}", size, kUnits[unit]);
}

size_t SystemBytes() {
  return static_cast<size_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}

std::string LimitFields(const std::optional<LimitSummary>& limit) {
  if (!limit) return {};
  return fmt::format("maxmemory:{}\r\nmaxmemory_human:{}\r\nmaxmemory_policy:{}\r\n",
                     limit->max_bytes, Human(limit->max_bytes), limit->policy());
}

// Tools compare used_memory with maxmemory, so a database with a limit shows its own size there.
std::string MemorySection(const Facts& facts) {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  size_t resident = ResidentBytes();
  size_t used = AllocatedBytes().value_or(resident);
  size_t peak = static_cast<size_t>(usage.ru_maxrss) * 1024;
  size_t system = SystemBytes();
  const size_t shown = facts.limit && facts.limit->max_bytes != 0 ? facts.limit->used_bytes : used;
  return fmt::format(
      "# Memory\r\nused_memory:{0}\r\nused_memory_human:{1}\r\nused_memory_rss:{8}\r\n"
      "used_memory_rss_human:{9}\r\nused_memory_peak:{2}\r\nused_memory_peak_human:{3}\r\n"
      "total_system_memory:{4}\r\ntotal_system_memory_human:{5}\r\n"
      "used_memory_scripts:{6}\r\nnumber_of_cached_scripts:{7}\r\n{12}"
      "lazyfree_pending_objects:0\r\n"
      "lazyfreed_objects:0\r\nactive_defrag_running:0\r\nmem_replication_backlog:0\r\n"
      "mem_clients_slaves:0\r\nmem_fragmentation_ratio:{10:.2f}\r\nmem_fragmentation_bytes:{11}\r\n"
      "mem_not_counted_for_evict:0\r\n",
      shown, Human(shown), std::max(peak, shown), Human(std::max(peak, shown)), system,
      Human(system), facts.proxy.info.scripts.bytes(), facts.proxy.info.scripts.count(), resident,
      Human(resident),
      static_cast<double>(resident) / static_cast<double>(std::max<size_t>(used, 1)),
      static_cast<int64_t>(resident) - static_cast<int64_t>(used), LimitFields(facts.limit));
}

// Every acknowledged write is in a synced log, which Redis calls an append-only file. So no
// change is unsaved. Nothing is loaded, forked or rewritten, and -1 means that it never was.
std::string PersistenceSection(const Facts& facts) {
  const LastSave::Fields save = facts.proxy.info.last_save.Get(facts.proxy.clock.WallMillis());
  return fmt::format(
      "# Persistence\r\nloading:0\r\nasync_loading:0\r\nrdb_changes_since_last_save:0\r\n"
      "rdb_bgsave_in_progress:0\r\nrdb_last_save_time:{}\r\nrdb_last_bgsave_status:{}\r\n"
      "rdb_last_bgsave_time_sec:{}\r\nrdb_current_bgsave_time_sec:-1\r\nrdb_saves:{}\r\n"
      "rdb_last_cow_size:0\r\naof_enabled:1\r\naof_rewrite_in_progress:0\r\n"
      "aof_rewrite_scheduled:0\r\naof_last_rewrite_time_sec:-1\r\n"
      "aof_current_rewrite_time_sec:-1\r\naof_last_bgrewrite_status:ok\r\naof_rewrites:0\r\n"
      "aof_last_write_status:ok\r\naof_last_cow_size:0\r\naof_pending_rewrite:0\r\n"
      "aof_delayed_fsync:0\r\nmodule_fork_in_progress:0\r\nmodule_fork_last_cow_size:0\r\n",
      save.time_s, save.failed ? "err" : "ok", save.took_s, save.count);
}

std::string ExpiryAndTrackingFields(const Facts& facts) {
  const TrackingCounts& tracking = facts.proxy.info.tracking;
  auto line = [](std::string_view name, std::optional<int64_t> count) {
    return count ? fmt::format("{}:{}\r\n", name, *count) : "";
  };
  std::string held;
  if (const std::optional<HoldSummary>& hold = facts.expired.hold) {
    held = line("expiry_hold_seconds", hold->seconds) +
           line("expiry_hold_uneven", hold->uneven ? 1 : 0);
  }
  return line("expired_subkeys", facts.expired.fields) + line("expired_keys", facts.expired.keys) +
         held +
         fmt::format(
             "tracking_total_keys:{}\r\ntracking_total_items:{}\r\ntracking_total_prefixes:{}\r\n",
             tracking.keys.load(), tracking.items.load(), tracking.prefixes.load());
}

// Nothing is forked, defragmented or migrated.
std::string StatsSection(const Facts& facts) {
  const ProxyInfo& info = facts.proxy.info;
  auto kilobytes = [](uint64_t bytes) { return static_cast<double>(bytes) / 1024; };
  return fmt::format(
      "# Stats\r\ntotal_connections_received:{}\r\ntotal_commands_processed:{}\r\n"
      "instantaneous_ops_per_sec:{}\r\ntotal_net_input_bytes:{}\r\ntotal_net_output_bytes:{}\r\n"
      "instantaneous_input_kbps:{:.2f}\r\ninstantaneous_output_kbps:{:.2f}\r\n"
      "rejected_connections:{}\r\nsync_full:0\r\nsync_partial_ok:0\r\nsync_partial_err:0\r\n"
      "{}keyspace_hits:{}\r\nkeyspace_misses:{}\r\npubsub_channels:{}\r\n"
      "pubsub_patterns:{}\r\npubsubshard_channels:{}\r\nlatest_fork_usec:0\r\ntotal_forks:0\r\n"
      "active_defrag_hits:0\r\nactive_defrag_misses:0\r\nactive_defrag_key_hits:0\r\n"
      "active_defrag_key_misses:0\r\nmigrate_cached_sockets:0\r\nslave_expires_tracked_keys:0\r\n"
      "total_error_replies:{}\r\nunanswered_proxies:{}\r\n{}",
      info.connections_received.load(), info.commands_processed.load(), facts.rate.commands,
      info.input_bytes.load(), info.output_bytes.load(), kilobytes(facts.rate.received),
      kilobytes(facts.rate.sent), info.connections_rejected.load(),
      facts.limit ? fmt::format("evicted_keys:{}\r\n", facts.limit->evicted_keys) : "",
      facts.usage.hits, facts.usage.misses, info.subscribed[0].load(), info.subscribed[1].load(),
      info.subscribed[2].load(), facts.usage.error_replies, info.unanswered_proxies.load(),
      ExpiryAndTrackingFields(facts));
}

// Clients see one server that takes writes; its replicas are the groups' own.
std::string ReplicationSection(const Facts& facts) {
  return fmt::format(
      "# Replication\r\nrole:master\r\nconnected_slaves:0\r\n"
      "master_failover_state:no-failover\r\nrepl_backlog_active:0\r\n"
      "repl_backlog_size:0\r\nrepl_backlog_first_byte_offset:0\r\nrepl_backlog_histlen:0\r\n"
      "demoted:{:d}\r\n",
      facts.proxy.info.demoted.load());
}

std::string CpuSection(const Facts&) {
  auto times = [](int who, std::string_view suffix) {
    rusage usage{};
    getrusage(who, &usage);
    return fmt::format("used_cpu_sys{0}:{1}.{2:06}\r\nused_cpu_user{0}:{3}.{4:06}\r\n", suffix,
                       usage.ru_stime.tv_sec, usage.ru_stime.tv_usec, usage.ru_utime.tv_sec,
                       usage.ru_utime.tv_usec);
  };
  return "# CPU\r\n" + times(RUSAGE_SELF, "") + times(RUSAGE_CHILDREN, "_children");
}

std::string ModulesSection(const Facts&) {
  return fmt::format(
      "# Modules\r\nmodule:name=ReJSON,ver={},api=1,filters=0,usedby=[],using=[],options=[]\r\n",
      kJsonModuleVersion);
}

double Micros(std::chrono::nanoseconds span) { return static_cast<double>(span.count()) / 1000; }

// The rows of CommandIndex that were used, each as `line` words it.
template <typename Line>
std::string EachCommand(std::string_view heading, const CommandUsage& usage, Line&& line) {
  static const CommandIndex kIndex;
  std::string text(heading);
  for (size_t i = 1; i < usage.commands.size(); ++i) {
    if (!usage.commands[i].used()) continue;
    text.append(line(kIndex.At(static_cast<uint16_t>(i))->name, usage.commands[i]));
  }
  return text;
}

std::string CommandstatsSection(const Facts& facts) {
  return EachCommand("# Commandstats\r\n", facts.usage, [](auto name, const CommandUse& use) {
    double micros = Micros(use.spent);
    return fmt::format(
        "cmdstat_{}:calls={},usec={:.0f},usec_per_call={:.2f},rejected_calls={},failed_calls={}"
        "\r\n",
        name, use.calls, micros, use.calls == 0 ? 0 : micros / static_cast<double>(use.calls),
        use.rejected, use.failed);
  });
}

std::string ErrorstatsSection(const Facts& facts) {
  std::string text = "# Errorstats\r\n";
  for (const auto& [code, count] : facts.usage.errors) {
    text.append(fmt::format("errorstat_{}:count={}\r\n", code, count));
  }
  return text;
}

std::string LatencystatsSection(const Facts& facts) {
  return EachCommand("# Latencystats\r\n", facts.usage, [](auto name, const CommandUse& use) {
    if (use.calls == 0) return std::string();
    auto percentile = [&use](double p) { return Micros(use.latency.Percentile(p)); };
    return fmt::format("latency_percentiles_usec_{}:p50={:.3f},p99={:.3f},p99.9={:.3f}\r\n", name,
                       percentile(0.5), percentile(0.99), percentile(0.999));
  });
}

std::string ClusterSection(const Facts& facts) {
  return fmt::format("# Cluster\r\ncluster_enabled:{:d}\r\n", facts.proxy.info.cluster_mode);
}

// Keyspace and Meta follow: they take questions to others.
constexpr Section kSections[] = {
    {"server", ServerSection},
    {"clients", ClientsSection},
    {"memory", MemorySection},
    {"persistence", PersistenceSection},
    {"stats", StatsSection},
    {"replication", ReplicationSection},
    {"cpu", CpuSection},
    {"modules", ModulesSection},
    {"commandstats", CommandstatsSection, false},
    {"errorstats", ErrorstatsSection},
    {"latencystats", LatencystatsSection, false},
    {"cluster", ClusterSection},
};

std::string MoveFields(const catalog::Catalog& catalog) {
  std::string fields;
  int number = 0;
  for (const catalog::Move& move : catalog.moves()) {
    fields.append(fmt::format("move{}:from={},to={},slots={},slots_left={},cancelled={:d}\r\n",
                              number++, move.from(), move.to(), move.planned(), move.slots_size(),
                              move.cancelled()));
  }
  number = 0;
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() != catalog::Group::LEAVING) continue;
    uint32_t slots = 0;
    for (const catalog::SlotRange& range : catalog.slots()) {
      if (range.gid() == group.gid()) slots += range.last() - range.first() + 1;
    }
    fields.append(
        fmt::format("leaving{}:group={},slots_left={}\r\n", number++, group.gid(), slots));
  }
  return fields;
}

bool ByDefault(std::string_view name) {
  return std::all_of(std::begin(kSections), std::end(kSections),
                     [name](const Section& s) { return s.by_default || s.name != name; });
}

}  // namespace

bool InfoWants(const std::vector<std::string>& arguments, std::string_view section) {
  if (arguments.empty()) return ByDefault(section);
  return std::any_of(arguments.begin(), arguments.end(), [section](const std::string& argument) {
    return argument == section || argument == "all" || argument == "everything" ||
           (argument == "default" && ByDefault(section));
  });
}

std::string InfoSections(const ProxyContext& proxy, const UsageTotals& usage,
                         const std::vector<std::string>& arguments, const ExpiredCounts& expired,
                         const std::optional<LimitSummary>& limit) {
  const CommandUsage used = usage.Get();
  const Traffic rate = usage.Rate(proxy.clock.Monotonic());
  const Facts facts{proxy, used, rate, expired, limit};
  std::string text;
  for (const Section& section : kSections) {
    if (!InfoWants(arguments, section.name)) continue;
    if (!text.empty()) text.append("\r\n");
    text.append(section.text(facts));
  }
  return text;
}

std::optional<int64_t> SumOfExpired(const std::vector<std::string>& replies) {
  int64_t sum = 0;
  for (const std::string& bytes : replies) {
    const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
    if (!reply || !bytes.starts_with(':')) return std::nullopt;
    sum += reply->integer;
  }
  return sum;
}

std::string KeyspaceSection(const std::vector<std::string>& replies) {
  std::string text = "# Keyspace\r\n";
  std::array<int64_t, size_t{2} * redis::kDatabases> sums{};  // keys and expiries of each database
  for (const std::string& bytes : replies) {
    if (bytes.starts_with('-')) {
      return text + fmt::format("keyspace_error:{}\r\n", bytes.substr(1, bytes.find('\r') - 1));
    }
    auto reply = resp::ReadReply(bytes);
    if (!reply || reply->elements.size() < 2 || reply->elements.size() > sums.size()) {
      return text + "keyspace_error:a shard group's reply is malformed\r\n";
    }
    for (size_t i = 0; i < reply->elements.size(); ++i) sums[i] += reply->elements[i].integer;
  }
  for (size_t i = 0; i < sums.size(); i += 2) {
    if (sums[i] > 0)
      text += fmt::format("db{}:keys={},expires={},avg_ttl=0\r\n", i / 2, sums[i], sums[i + 1]);
  }
  return text;
}

std::string MetaSection(const absl::StatusOr<metapb::QueryReply>& meta) {
  std::string text = "# Meta\r\n";
  if (!meta.ok()) {
    return text +
           fmt::format("meta_error:{}\r\n", std::string_view(meta.status().message().data(),
                                                             meta.status().message().size()));
  }
  std::string fields;
  for (const metapb::MetaServer& server : meta->servers()) {
    const std::string_view status = server.running() ? "Running" : "Down";
    const std::string_view role = !server.running() ? "Unknown"
                                  : server.leader() ? "Leader"
                                                    : "Follower";
    fields.append(fmt::format("meta{}:address={},status={},role={}\r\n", server.id() - 1,
                              server.address(), status, role));
    text.append(
        fmt::format("meta server:\r\nserver_id: {},server_address: {},status: {},Role: {}\r\n",
                    server.id() - 1, server.address(), status, role));
  }
  const std::string& cluster_id = meta->catalog().cluster_id();
  if (!cluster_id.empty()) fields.append(fmt::format("cluster_id:{}\r\n", cluster_id));
  return text + fields + MoveFields(meta->catalog());
}

}  // namespace kdb::proxy

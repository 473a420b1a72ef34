#include "pkg/ctl/standalone/redis_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "pkg/acl/user.h"
#include "pkg/base/nearest_name.h"

namespace kdb::ctl {
namespace {

// Names with "*" at the end are prefixes.
struct RedisSettings {
  std::string_view names;
  std::string_view reason;
};

constexpr RedisSettings kRefusedSettings[] = {
    {"replicaof slaveof master* primary* sentinel", "for replicas, run a cluster"},
    {"cluster-enabled", "for clients of Redis Cluster, use --proxy-flag=--redis-mode=cluster"},
    {"rename-command",
     "disable the command with the new name \"\", or create users with ACL SETUSER"},
    {"aclfile user", "create users with ACL SETUSER, which is durable"},
    {"tls-*", "for TLS, use --proxy-flag=--client-tls-dir=DIR"},
    {"loadmodule", "modules do not exist here, so remove it"},
    {"unixsocket*", "connect by TCP"},
    {"password pass", "set KDB_PASSWORD, or use --password-file"},
};

constexpr RedisSettings kNeedlessSettings[] = {
    {"append* save rdb* aof-* auto-aof-* no-appendfsync-on-rewrite stop-writes-on-bgsave-error "
     "shutdown-*",
     "every write is on disk before its reply"},
    {"maxmemory-* lfu-*", "a cache evicts random keys, and data may be larger than memory"},
    {"daemonize supervised pidfile logfile log-* syslog-* always-show-logo set-proc-title "
     "proc-title-template crash-* hide-user-data-from-log",
     "it runs in the foreground and logs to standard output"},
    {"json", "a standalone prints only its log"},
    {"databases", "there are always 16 databases"},
    {"repl-* replica-* slave-* min-replicas-* min-slaves-* dual-channel-* cluster-*",
     "a standalone has no replicas"},
    {"proto-max-bulk-len client-output-buffer-limit client-query-buffer-limit lua-* "
     "busy-reply-threshold slowlog-* commandlog-* acl-* "
     "acllog-max-len tracking-table-max-keys",
     "ERaftKDB has its own limits, which --proxy-flag and --kv-flag set"},
    {"tcp-* timeout hz dynamic-hz io-threads* lazyfree-* active* ignore-warnings hash-max-* list-* "
     "set-max-* zset-max-* hll-* array-* stream-* oom-score-adj* disable-thp jemalloc-* latency-* "
     "locale-collate enable-* sanitize-dump-payload max-new-* server-cpulist bio-cpulist "
     "bgsave-cpulist extended-redis-compatibility",
     "it tunes Redis only"},
};

constexpr char kSuggestedSettings[] =
    "dir port bind password-file maxmemory maxmemory-policy database-limit disable-commands "
    "log-level internal-port protected-mode "
    "binaries accept-data-loss kv-flag proxy-flag requirepass maxclients notify-keyspace-events "
    "finalize-after dbfilename include appendonly save help version";

bool NamesSetting(const RedisSettings& settings, std::string_view name) {
  const std::vector<std::string> patterns = absl::StrSplit(std::string(settings.names), ' ');
  return std::any_of(patterns.begin(), patterns.end(), [name](std::string_view pattern) {
    return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : name == pattern;
  });
}

// CONFIG REWRITE and templates also write settings that change nothing.
bool IsDefault(const Directive& directive, std::string_view password) {
  if (directive.name == "user") {
    std::vector<std::string> rules = directive.values;
    std::erase(rules, "sanitize-payload");
    std::erase(rules, "&*");
    std::erase(rules, "alldbs");
    // CONFIG REWRITE repeats requirepass here.
    if (!password.empty())
      std::ranges::replace(rules, "#" + acl::HashPassword(password), std::string("nopass"));
    return rules == std::vector<std::string>{"default", "on", "nopass", "~*", "+@all"};
  }
  if (directive.values.size() != 1) return false;
  const std::string& value = directive.values[0];
  if (directive.name == "cluster-enabled") return absl::EqualsIgnoreCase(value, "no");
  return directive.name == "tls-port" && value == "0";
}

}  // namespace

absl::StatusOr<std::string_view> WhyNeedless(const Directive& directive,
                                             std::string_view password) {
  const std::string& name = directive.name;
  const std::string_view dashes = directive.origin.empty() ? "--" : "";
  if (IsDefault(directive, password)) return "that is the default";
  for (const RedisSettings& settings : kRefusedSettings) {
    if (!NamesSetting(settings, name)) continue;
    return absl::InvalidArgumentError(
        fmt::format("{}{} is not supported: {}", dashes, name, settings.reason));
  }
  for (const RedisSettings& settings : kNeedlessSettings) {
    if (NamesSetting(settings, name)) return settings.reason;
  }
  std::vector<std::string> known = absl::StrSplit(kSuggestedSettings, ' ');
  for (std::string& each : known) each.insert(0, dashes);
  // A missing space would make the password a part of the name.
  return absl::InvalidArgumentError(fmt::format(
      "{}{} is not an option{}: remove it, or see kdbctl standalone --help", dashes,
      name.starts_with("requirepass") ? "requirepass..." : name, DidYouMean(name, known)));
}

}  // namespace kdb::ctl

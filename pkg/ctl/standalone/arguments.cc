#include "pkg/ctl/standalone/arguments.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"

namespace kdb::ctl {

const char* const kStandaloneHelp =
    R"(Run one durable node for Redis clients, in the foreground.
Usage: kdbctl standalone --dir DIR [OPTIONS]

Options:
  --dir DIR             Directory of the data (required)
  --port PORT           Port for Redis clients [6379]
  --bind HOST...        Addresses of that port; *: all [127.0.0.1 ::1] (Env:KDB_BIND)
  --password-file FILE  File with the password (Env:KDB_PASSWORD_FILE); or set KDB_PASSWORD
  --maxmemory SIZE      Memory to size the caches for [the container's limit]
  --log-level LEVEL     trace, debug, info, warn or error [info]
  --internal-port PORT  First of the ports on loopback, if they are free (Env:KDB_INTERNAL_PORT)
  --binaries DIR        Directory of the server programs [that of kdbctl]
  --accept-data-loss    Start although the disk has lost the newest writes; use it once
  --kv-flag=FLAG        Extra argument for kdb-kv; may be repeated
  --proxy-flag=FLAG     The same for kdb-proxy

Arguments of redis-server work (--requirepass, --maxclients), are noted as needless
(--appendonly, --save), or are refused with the reason.
)";

namespace {

// An option and the words up to the next one.
struct Directive {
  std::string name;  // in lower case, without the dashes
  std::vector<std::string> values;
  std::pair<size_t, size_t> first_value;  // as in StandaloneOptions::secrets
};

// Names with "*" at the end are prefixes.
struct RedisSettings {
  std::string_view names;
  std::string_view reason;
};

constexpr RedisSettings kNeedlessSettings[] = {
    {"append* save dbfilename rdb* aof-* auto-aof-* no-appendfsync-on-rewrite "
     "stop-writes-on-bgsave-error",
     "every write is on disk before its reply"},
    {"maxmemory-*", "no key is ever evicted, and data may be larger than memory"},
    {"protected-mode", "--bind and the password decide which clients get in"},
    {"daemonize supervised pidfile logfile always-show-logo",
     "it runs in the foreground and logs to standard output"},
    {"databases", "there are always 16 databases"},
    {"tcp-* timeout hz dynamic-hz io-threads* lazyfree-* activedefrag activerehashing "
     "ignore-warnings hash-max-* list-max-* set-max-* zset-max-*",
     "it tunes Redis only"},
};

constexpr RedisSettings kRefusedSettings[] = {
    {"replicaof slaveof master* replica-* sentinel", "for replicas, run a cluster"},
    {"cluster-*", "for clients of Redis Cluster, use --proxy-flag=--redis-mode=cluster"},
    {"aclfile user rename-command", "create users with ACL SETUSER, which is durable"},
    {"tls-*", "for TLS, use --proxy-flag=--client-tls-dir=DIR"},
    {"notify-keyspace-events", "send CONFIG SET notify-keyspace-events once, which is durable"},
    {"loadmodule", "modules do not exist here, so remove it"},
    {"unixsocket*", "connect by TCP"},
    {"password pass", "set KDB_PASSWORD, or use --password-file"},
};

bool NamesSetting(const RedisSettings& settings, std::string_view name) {
  const std::vector<std::string> patterns = absl::StrSplit(std::string(settings.names), ' ');
  return std::any_of(patterns.begin(), patterns.end(), [name](std::string_view pattern) {
    return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : name == pattern;
  });
}

absl::Status StrayArgument(const std::string& arg) {
  if (arg.ends_with(".conf")) {
    return absl::InvalidArgumentError(
        "a configuration file of Redis is not read: give its settings as arguments, and its "
        "password as KDB_PASSWORD");
  }
  return absl::InvalidArgumentError(
      "the first argument is not an option: write them as in --dir DIR --port 6379, or see --help");
}

// Accepts "--name value", "--name=value", and both words in one argument, as Redis does.
absl::StatusOr<std::vector<Directive>> SplitDirectives(const std::vector<std::string>& args) {
  std::vector<Directive> directives;
  bool value_is_next = false;  // even if it begins with dashes
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string arg = args[i] == "-h" && !value_is_next ? "--help" : args[i];
    if (std::exchange(value_is_next, false) || !arg.starts_with("--")) {
      if (directives.empty() || (arg.ends_with(".conf") && !directives.back().values.empty())) {
        return StrayArgument(arg);
      }
      if (directives.back().values.empty()) directives.back().first_value = {i, 0};
      directives.back().values.push_back(arg);
      continue;
    }
    const std::string lower = absl::AsciiStrToLower(arg);
    const size_t end = lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz-");
    Directive& directive = directives.emplace_back();
    directive.name = lower.substr(0, end).substr(2);
    if (end == arg.npos) {
      value_is_next = directive.name == "requirepass" || directive.name.ends_with("-flag");
    } else if (arg[end] == '=' || arg[end] == ' ') {
      std::string value = arg.substr(end + 1);
      const bool quoted = arg[end] == ' ' && value.size() >= 2 && value.front() == value.back() &&
                          (value.front() == '"' || value.front() == '\'');
      directive.values.push_back(quoted ? value.substr(1, value.size() - 2) : value);
      directive.first_value = {i, end + 1};
    } else {
      directive.name += "...";  // no option has this name
    }
  }
  return directives;
}

absl::StatusOr<uint16_t> ParsePortOf(std::string_view name, const std::string& text,
                                     uint32_t highest) {
  uint32_t port = 0;
  if (!absl::SimpleAtoi(text, &port) || port == 0 || port > highest) {
    return absl::InvalidArgumentError(
        fmt::format("{} must be a number from 1 to {}", name, highest));
  }
  return static_cast<uint16_t>(port);
}

// The units are those of Redis.
absl::StatusOr<uint64_t> ParseMaxMemory(const std::string& text) {
  static constexpr std::pair<std::string_view, uint64_t> kUnits[] = {
      {"", 1},          {"b", 1},         {"k", 1000},         {"kb", 1 << 10},
      {"kib", 1 << 10}, {"m", 1'000'000}, {"mb", 1 << 20},     {"mib", 1 << 20},
      {"gb", 1 << 30},  {"gib", 1 << 30}, {"g", 1'000'000'000}};
  const std::string lower = absl::AsciiStrToLower(std::string(Trim(text)));
  const size_t end = std::min(lower.find_first_not_of("0123456789"), lower.size());
  uint64_t count = 0;
  if (absl::SimpleAtoi(lower.substr(0, end), &count)) {
    for (const auto& [unit, bytes] : kUnits) {
      if (Trim(std::string_view(lower).substr(end)) == unit && count <= UINT64_MAX / bytes) {
        return count * bytes;
      }
    }
  }
  return absl::InvalidArgumentError("--maxmemory must be a size such as 256mb or 2gb");
}

absl::StatusOr<std::string> ParseLogLevel(const std::string& text) {
  static constexpr std::pair<std::string_view, std::string_view> kLevels[] = {
      {"trace", "trace"}, {"debug", "debug"}, {"verbose", "info"},
      {"info", "info"},   {"notice", "info"}, {"warning", "warn"},
      {"warn", "warn"},   {"error", "error"}, {"nothing", "error"}};
  for (const auto& [name, level] : kLevels) {
    if (absl::AsciiStrToLower(text) == name) return std::string(level);
  }
  return absl::InvalidArgumentError("the log level must be trace, debug, info, warn or error");
}

absl::Status SetBind(const std::vector<std::string>& values, StandaloneOptions* options) {
  options->bind = absl::StrSplit(fmt::format("{}", fmt::join(values, " ")), absl::ByAnyChar(" ,"),
                                 absl::SkipEmpty());
  if (!options->bind.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("--bind needs an address, such as 127.0.0.1, or * for all");
}

constexpr uint32_t kHighestInternalPort = 65'400;  // the others follow it

// The options that take one value. False: this is none of them.
absl::StatusOr<bool> ApplyValue(const std::string& name, const std::string& value,
                                StandaloneOptions* o) {
  if (name == "dir") {
    o->dir = value;
  } else if (name == "port") {
    KDB_ASSIGN_OR_RETURN(o->port, ParsePortOf("--port", value, 65'535));
  } else if (name == "internal-port") {
    KDB_ASSIGN_OR_RETURN(o->internal_port,
                         ParsePortOf("--internal-port", value, kHighestInternalPort));
  } else if (name == "requirepass") {
    o->password = value;
  } else if (name == "password-file") {
    if (value.empty()) return absl::InvalidArgumentError("--password-file needs a file");
    o->password_file = value;
  } else if (name == "maxmemory") {
    KDB_ASSIGN_OR_RETURN(o->max_memory, ParseMaxMemory(value));
    o->notes.emplace_back("--maxmemory only sizes the caches: no key is ever evicted");
  } else if (name == "maxclients") {
    uint32_t clients = 0;
    if (!absl::SimpleAtoi(value, &clients)) {
      return absl::InvalidArgumentError("--maxclients must be a number");
    }
    o->proxy_flags.push_back(fmt::format("--max-clients={}", clients));
  } else if (name == "log-level" || name == "loglevel") {
    KDB_ASSIGN_OR_RETURN(o->log_level, ParseLogLevel(value));
  } else if (name == "binaries") {
    o->binaries = value;
  } else if (name == "kv-flag") {
    o->kv_flags.push_back(value);
  } else if (name == "proxy-flag") {
    o->proxy_flags.push_back(value);
  } else {
    return false;
  }
  return true;
}

absl::Status ApplyRedisSetting(const Directive& directive, StandaloneOptions* options) {
  const std::string& name = directive.name;
  if (name == "cluster-enabled" && directive.values == std::vector<std::string>{"no"}) {
    return absl::OkStatus();
  }
  for (const RedisSettings& settings : kNeedlessSettings) {
    if (!NamesSetting(settings, name)) continue;
    options->notes.push_back(fmt::format("--{} has no effect: {}", name, settings.reason));
    return absl::OkStatus();
  }
  for (const RedisSettings& settings : kRefusedSettings) {
    if (!NamesSetting(settings, name)) continue;
    return absl::InvalidArgumentError(
        fmt::format("--{} is not supported: {}", name, settings.reason));
  }
  // A missing space would make the password a part of the name.
  return absl::InvalidArgumentError(
      fmt::format("--{} is not an option: remove it, or see kdbctl standalone --help",
                  name.starts_with("requirepass") ? "requirepass..." : name));
}

absl::Status ApplyDirective(const Directive& directive, StandaloneOptions* options) {
  const auto& [name, values, first_value] = directive;
  if (name == "help" || name == "version") {
    (name == "help" ? options->help : options->version) = true;
    return absl::OkStatus();
  }
  if (name == "accept-data-loss") {
    options->accept_data_loss = true;
    if (values.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError("--accept-data-loss takes no value: give it or leave it out");
  }
  if (name == "requirepass" && !values.empty()) options->secrets.push_back(first_value);
  // Several options in one argument must not hide a password in another option's value.
  for (const std::string& value : values) {
    if (name == "requirepass" || absl::AsciiStrToLower(value).find("-requirepass") == value.npos) {
      continue;
    }
    return absl::InvalidArgumentError(fmt::format(
        "requirepass is inside the value of --{}: write --requirepass as its own argument", name));
  }
  if (name == "bind") return SetBind(values, options);
  const absl::StatusOr<bool> applied = ApplyValue(name, values.empty() ? "" : values[0], options);
  if (applied.ok() && !*applied) return ApplyRedisSetting(directive, options);
  if (values.size() == 1) return applied.status();
  return absl::InvalidArgumentError(
      fmt::format("--{} needs one value, but has {}: {}", name, values.size(),
                  values.empty() ? "is a variable empty?" : "put a value with spaces in quotes"));
}

absl::Status ApplyVariables(const Variables& variables, StandaloneOptions* options) {
  if (const auto it = variables.find("KDB_BIND"); it != variables.end() && !it->second.empty()) {
    KDB_RETURN_IF_ERROR(SetBind({it->second}, options));
  }
  if (const auto it = variables.find("KDB_INTERNAL_PORT");
      it != variables.end() && !it->second.empty()) {
    KDB_ASSIGN_OR_RETURN(options->internal_port,
                         ParsePortOf(it->first, it->second, kHighestInternalPort));
  }
  return absl::OkStatus();
}

std::string_view ProgramName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

}  // namespace

absl::StatusOr<StandaloneOptions> ParseStandaloneArguments(const std::vector<std::string>& args,
                                                           const Variables& variables) {
  StandaloneOptions options;
  KDB_RETURN_IF_ERROR(ApplyVariables(variables, &options));
  KDB_ASSIGN_OR_RETURN(const std::vector<Directive> directives, SplitDirectives(args));
  for (const Directive& directive : directives) {
    KDB_RETURN_IF_ERROR(ApplyDirective(directive, &options));
  }
  if (options.dir.empty() && !options.help && !options.version) {
    return absl::InvalidArgumentError("--dir is required: name a directory for the data");
  }
  return options;
}

bool IsEntryPoint(const std::string& program) { return ProgramName(program) == kEntryPoint; }

std::optional<std::vector<std::string>> StandaloneArgumentsOf(
    const std::vector<std::string>& argv) {
  if (argv.empty()) return std::nullopt;
  const bool entry_point = IsEntryPoint(argv[0]);
  auto rest = argv.begin() + (entry_point ? 1 : 0);
  const std::string_view program = rest == argv.end() ? "" : ProgramName(*rest);
  if (program == "kdbctl" && argv.end() - rest > 1 && rest[1] == "standalone") {
    return std::vector<std::string>(rest + 2, argv.end());
  }
  if (!entry_point) return std::nullopt;
  if (program == "redis-server" || program == "valkey-server") {
    ++rest;
  } else if (rest != argv.end() && !rest->starts_with('-') && !rest->ends_with(".conf")) {
    return std::nullopt;
  }
  std::vector<std::string> args = {"--dir", "/data"};
  args.insert(args.end(), rest, argv.end());
  return args;
}

}  // namespace kdb::ctl

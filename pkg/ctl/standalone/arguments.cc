#include "pkg/ctl/standalone/arguments.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pkg/acl/disabled_commands.h"
#include "pkg/base/damage.h"
#include "pkg/base/size_text.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/config/values.h"
#include "pkg/ctl/limits/limit_text.h"
#include "pkg/ctl/standalone/directives.h"
#include "pkg/ctl/standalone/image_variables.h"
#include "pkg/ctl/standalone/redis_settings.h"
#include "pkg/redis/event_classes.h"

namespace kdb::ctl {

const char* const kStandaloneHelp =
    R"(Run one durable node for Redis clients, in the foreground

Usage: kdbctl standalone [REDIS_CONF] --dir DIR [OPTIONS]

Options:
  --dir DIR             Directory of the data (required)
  --port PORT           Port for Redis clients [6379]
  --bind HOST...        Addresses of that port; *: all [127.0.0.1 ::1] (env KDB_BIND)
  --password-file FILE  File with the password (env KDB_PASSWORD_FILE); or set KDB_PASSWORD
  --protected-mode yes|no
                        Without a password, serve only clients on loopback [yes]
                        (env KDB_PROTECTED_MODE)
  --maxmemory SIZE      Memory to size the caches for [the container's limit]
  --maxmemory-policy POLICY
                        With allkeys-* or volatile-*, each database evicts random keys above
                        --maxmemory [noeviction]
  --database-limit DATABASE SIZE [refuse|evict-any|evict-volatile|evict] [yes]
                        Limit one database, as in 2 5gb evict-any; may be repeated.
                        The limit is stored; the size none removes it. The word yes confirms a
                        limit that affects stored keys
  --disable-commands LIST
                        Commands that no user may run, as in FLUSHALL,FLUSHDB
                        (env KDB_DISABLE_COMMANDS)
  --finalize-after DURATION
                        How long a new release must run before the upgrade is finalized, which
                        rules out a rollback; or never [1h] (env KDB_FINALIZE_AFTER)
  --log-level LEVEL     trace, debug, info, warn or error [info]
  --internal-port PORT  First loopback port of the internal servers (env KDB_INTERNAL_PORT)
  --binaries DIR        Directory of the server programs [kdbctl's directory]
  --accept-data-loss    Start although the disk has lost the newest writes; use it once
  --kv-flag=FLAG        Extra argument for kdb-kv; may be repeated
  --proxy-flag=FLAG     Extra argument for kdb-proxy; may be repeated

Settings of redis-server either work (--requirepass, --maxclients), are logged as having no effect
(--appendonly, --save), or are refused with a reason. The first start imports DIR/dump.rdb.

Examples:
  # Serve clients on this machine only
  kdbctl standalone --dir ./data
  # Serve the network, with a password
  kdbctl standalone --dir ./data --bind '*' --password-file ./password
)";

namespace {

absl::StatusOr<uint16_t> ParsePortOf(std::string_view name, const std::string& text,
                                     uint32_t highest) {
  uint32_t port = 0;
  if (!absl::SimpleAtoi(text, &port) || port == 0 || port > highest) {
    return absl::InvalidArgumentError(
        fmt::format("{} must be a number from 1 to {}", name, highest));
  }
  return static_cast<uint16_t>(port);
}

absl::StatusOr<uint64_t> ParseMaxMemory(const std::string& text) {
  if (absl::StatusOr<uint64_t> bytes = ParseSize(text); bytes.ok()) return bytes;
  return absl::InvalidArgumentError("--maxmemory must be a size such as 256mb or 2gb");
}

absl::StatusOr<std::optional<limitspb::Eviction>> ParseMaxMemoryPolicy(const std::string& text) {
  if (absl::StartsWithIgnoreCase(text, "allkeys-")) return limitspb::ANY;
  if (absl::StartsWithIgnoreCase(text, "volatile-")) return limitspb::ONLY_EXPIRING;
  if (absl::EqualsIgnoreCase(text, "noeviction")) return std::nullopt;
  return absl::InvalidArgumentError(
      "--maxmemory-policy must be noeviction, or begin with allkeys- or volatile-");
}

absl::Status AddDatabaseLimit(const std::vector<std::string>& values, StandaloneOptions* options) {
  const auto change = ParseLimitSetting(fmt::format("{}", fmt::join(values, " ")));
  if (!change.ok()) return WithContext("--database-limit", change.status());
  options->limits[change->number()] = *change;
  return absl::OkStatus();
}

// A bad name in the image's variable is only a warning, because 0.8.0 started with any value there.
absl::Status DisableCommands(const std::vector<std::string>& values, const std::string& origin,
                             StandaloneOptions* options) {
  std::vector<std::string> skipped;
  KDB_ASSIGN_OR_RETURN(
      const std::vector<std::string> names,
      acl::ParseDisabledCommands(fmt::format("{}", fmt::join(values, " ")),
                                 origin.ends_with("_DISABLE_COMMANDS") ? &skipped : nullptr));
  for (const std::string& why : skipped) {
    options->warnings.push_back(fmt::format("{}: {}", origin, why));
  }
  options->disabled_commands.insert(names.begin(), names.end());
  return absl::OkStatus();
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

absl::Status SetFinalizeAfter(std::string_view name, const std::string& value,
                              StandaloneOptions* options) {
  options->finalize_after = value;
  return WithContext(name, config::ParseDelay(value).status());
}

absl::Status SetProtectedMode(std::string_view name, const std::string& value,
                              StandaloneOptions* options) {
  const absl::StatusOr<bool> on = config::ParseBool(value);
  if (!on.ok()) return absl::InvalidArgumentError(fmt::format("{} must be yes or no", name));
  options->protected_mode = *on;
  return absl::OkStatus();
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
  } else if (name == "protected-mode") {
    KDB_RETURN_IF_ERROR(SetProtectedMode("--protected-mode", value, o));
  } else if (name == "maxmemory") {
    KDB_ASSIGN_OR_RETURN(o->max_memory, ParseMaxMemory(value));
  } else if (name == "maxmemory-policy") {
    KDB_ASSIGN_OR_RETURN(o->eviction, ParseMaxMemoryPolicy(value));
  } else if (name == "maxclients") {
    uint32_t clients = 0;
    if (!absl::SimpleAtoi(value, &clients)) {
      return absl::InvalidArgumentError("--maxclients must be a number");
    }
    o->proxy_flags.push_back(fmt::format("--max-clients={}", clients));
  } else if (name == "log-level" || name == "loglevel") {
    KDB_ASSIGN_OR_RETURN(o->log_level, ParseLogLevel(value));
  } else if (name == "notify-keyspace-events") {
    if (!redis::ParseEventClasses(value)) {
      return absl::InvalidArgumentError("--notify-keyspace-events needs letters such as Ex or KEA");
    }
    o->key_events = value;
  } else if (name == "finalize-after") {
    KDB_RETURN_IF_ERROR(SetFinalizeAfter("--finalize-after", value, o));
  } else if (name == "dbfilename") {
    o->redis_files.dump = value;
  } else if (name == "appendfilename") {
    o->redis_files.append_only_file = value;
  } else if (name == "appenddirname") {
    o->redis_files.append_only_dir = value;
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

// The settings that have no effect, by the reason.
using NeedlessSettings = std::map<std::string_view, std::set<std::string>>;

absl::Status ApplyDirective(const Directive& directive, StandaloneOptions* options,
                            NeedlessSettings* needless) {
  const auto& [name, values, origin, first_value] = directive;
  if (name == "help" || name == "version") {
    (name == "help" ? options->help : options->version) = true;
    return absl::OkStatus();
  }
  if (name == "accept-data-loss") {
    options->accept_data_loss = true;
    if (values.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError("--accept-data-loss takes no value: give it or leave it out");
  }
  if (name == "requirepass" && !values.empty() && origin.empty()) {
    options->secrets.push_back(first_value);
  }
  // Several options in one argument must not hide a password in another option's value.
  for (const std::string& value : values) {
    if (name == "requirepass" || absl::AsciiStrToLower(value).find("-requirepass") == value.npos) {
      continue;
    }
    return absl::InvalidArgumentError(fmt::format(
        "requirepass is inside the value of --{}: write --requirepass as its own argument", name));
  }
  if (name == "database-limit") return AddDatabaseLimit(values, options);
  if (name == "disable-commands" ||
      (name == "rename-command" && values.size() == 2 && values[1].empty())) {
    return DisableCommands(values, origin, options);
  }
  if (name == "proxy-flag" && values.size() == 1 && values[0].starts_with("--disable-commands=")) {
    return DisableCommands({values[0].substr(values[0].find('=') + 1)}, origin, options);
  }
  if (name == "bind") return SetBind(values, options);
  const absl::StatusOr<bool> applied = ApplyValue(name, values.empty() ? "" : values[0], options);
  if (applied.ok() && !*applied) {
    KDB_ASSIGN_OR_RETURN(const std::string_view reason, WhyNeedless(directive, options->password));
    (*needless)[reason].insert(name);
    return absl::OkStatus();
  }
  if (values.size() == 1) return applied.status();
  if (values.size() > 1 && values[1].starts_with('#')) {
    return absl::InvalidArgumentError("a comment needs a line of its own");
  }
  return absl::InvalidArgumentError(
      fmt::format("--{} needs one value, but has {}: {}", name, values.size(),
                  values.empty() ? "is a variable empty?" : "put a value with spaces in quotes"));
}

absl::Status ApplyDirectives(std::vector<Directive> directives, StandaloneOptions* options) {
  // A user's password must match the last requirepass.
  std::stable_partition(directives.begin(), directives.end(),
                        [](const Directive& each) { return each.name != "user"; });
  NeedlessSettings needless;
  for (const Directive& directive : directives) {
    const absl::Status status = ApplyDirective(directive, options, &needless);
    if (!status.ok())
      return directive.origin.empty() ? status : WithContext(directive.origin, status);
  }
  if (options->max_memory != 0 && !options->eviction) {
    options->notes.emplace_back(
        "with the policy noeviction, maxmemory only sizes the caches, and data may be larger");
  }
  if (!options->disabled_commands.empty()) {
    options->notes.push_back(
        fmt::format("disabled commands: {}", fmt::join(options->disabled_commands, ", ")));
  }
  for (const auto& [reason, names] : needless) {
    options->notes.push_back(fmt::format("{} {} no effect: {}", fmt::join(names, ", "),
                                         names.size() == 1 ? "has" : "have", reason));
  }
  return absl::OkStatus();
}

absl::Status ApplyVariables(const Variables& variables, StandaloneOptions* options) {
  if (const std::string bind = VariableOf(variables, "KDB_BIND"); !bind.empty()) {
    KDB_RETURN_IF_ERROR(SetBind({bind}, options));
  }
  if (const std::string on = VariableOf(variables, "KDB_PROTECTED_MODE"); !on.empty()) {
    KDB_RETURN_IF_ERROR(SetProtectedMode("KDB_PROTECTED_MODE", on, options));
  }
  if (const std::string port = VariableOf(variables, "KDB_INTERNAL_PORT"); !port.empty()) {
    KDB_ASSIGN_OR_RETURN(options->internal_port,
                         ParsePortOf("KDB_INTERNAL_PORT", port, kHighestInternalPort));
  }
  if (const std::string delay = VariableOf(variables, "KDB_FINALIZE_AFTER"); !delay.empty()) {
    KDB_RETURN_IF_ERROR(SetFinalizeAfter("KDB_FINALIZE_AFTER", delay, options));
  }
  const std::string disabled = VariableOf(variables, "KDB_DISABLE_COMMANDS");
  return WithContext("KDB_DISABLE_COMMANDS", DisableCommands({disabled}, /*origin=*/"", options));
}

std::string_view ProgramName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

}  // namespace

std::string VariableOf(const Variables& variables, const std::string& name) {
  const auto it = variables.find(name);
  return it == variables.end() ? "" : it->second;
}

bool StandaloneOptions::HasProxyFlag(std::string_view prefix) const {
  return std::any_of(proxy_flags.begin(), proxy_flags.end(),
                     [prefix](const std::string& flag) { return flag.starts_with(prefix); });
}

absl::StatusOr<StandaloneOptions> ParseStandaloneArguments(const StandaloneCommand& command,
                                                           const Variables& variables) {
  StandaloneOptions options;
  KDB_RETURN_IF_ERROR(ApplyVariables(variables, &options));
  KDB_ASSIGN_OR_RETURN(std::vector<Directive> directives, DirectivesOfArguments(command.args));
  if (command.in_image) {
    options.dir = kImageDataDir;
    KDB_ASSIGN_OR_RETURN(const std::vector<Directive> of_image,
                         DirectivesOfImage(variables, &options.notes));
    // The last directive wins. So the image's come after the first argument's file, and before the
    // other arguments.
    const bool has_file = !directives.empty() && directives.front().name == "include";
    directives.insert(directives.begin() + (has_file ? 1 : 0), of_image.begin(), of_image.end());
  }
  KDB_ASSIGN_OR_RETURN(directives,
                       ExpandIncludes(std::move(directives), options.dir, &options.notes));
  KDB_RETURN_IF_ERROR(ApplyDirectives(std::move(directives), &options));
  if (command.in_image) ApplyImagePassword(variables, &options);
  if (options.dir.empty() && !options.help && !options.version) {
    return absl::InvalidArgumentError("--dir is required: name a directory for the data");
  }
  return options;
}

bool IsEntryPoint(const std::string& program) {
  return ProgramName(program) == "kdb-entrypoint" || ProgramName(program) == "docker-entrypoint.sh";
}

std::optional<StandaloneCommand> StandaloneCommandOf(const std::vector<std::string>& argv) {
  if (argv.empty()) return std::nullopt;
  const bool entry_point = IsEntryPoint(argv[0]);
  const auto rest = argv.begin() + (entry_point ? 1 : 0);
  const std::string_view program = rest == argv.end() ? "" : ProgramName(*rest);
  if (program == "kdbctl" && argv.end() - rest > 1 && rest[1] == "standalone") {
    return StandaloneCommand{.args = {rest + 2, argv.end()}, .in_image = entry_point};
  }
  if (program == "redis-server" || program == "valkey-server") {
    return StandaloneCommand{.args = {rest + 1, argv.end()}, .in_image = true};
  }
  if (entry_point && (rest == argv.end() || rest->starts_with('-') || rest->ends_with(".conf"))) {
    return StandaloneCommand{.args = {rest, argv.end()}, .in_image = true};
  }
  return std::nullopt;
}

}  // namespace kdb::ctl

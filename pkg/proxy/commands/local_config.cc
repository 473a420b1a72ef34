// CONFIG: the parameters that clients and tools ask for, and those of them that may change at run
// time.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/status.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/proxy/commands/local_hold.h"
#include "pkg/proxy/commands/local_limit.h"
#include "pkg/redis/event_classes.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/producer_defaults.h"
#include "pkg/redis/stream_rule.h"
#include "pkg/redis/table/hold_rows.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/redis/table/stream_rule_rows.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

// `set` is nullptr where a change needs a restart or another place (the password file, flags).
struct Parameter {
  std::string_view name;
  std::string (*get)(const ProxyContext& proxy);  // nullptr: the shard groups know it
  // The reason why the value will not do, or empty.
  std::string (*set)(const ProxyContext& proxy, std::string_view value) = nullptr;
};

template <const char* kValue>
std::string Fixed(const ProxyContext&) {
  return kValue;
}

// Every shard group stores these two.
constexpr std::string_view kEvents = "notify-keyspace-events";
constexpr std::string_view kExpiryHold = "expiry-hold";
// These two are those of the client's database. The table has the values of database 0.
constexpr std::string_view kMaxMemory = "maxmemory";
constexpr std::string_view kMaxMemoryPolicy = "maxmemory-policy";
// The group that has the client's database stores it. Database 0 has none.
constexpr std::string_view kEventStream = redis::kStreamRuleParameter;
// Every shard group stores these two in one record.
constexpr std::string_view kIdmpDuration = "stream-idmp-duration";
constexpr std::string_view kIdmpMaxSize = "stream-idmp-maxsize";

constexpr char kEmpty[] = "";
constexpr char kZero[] = "0";
constexpr char kSixteen[] = "16";
constexpr char kYes[] = "yes";
constexpr char kAlways[] = "always";
constexpr char kNoEviction[] = "noeviction";

std::string Port(const ProxyContext& proxy) { return std::to_string(proxy.info.port); }
std::string MaxClients(const ProxyContext& proxy) {
  return std::to_string(proxy.info.max_clients.load());
}
std::string MaxBulk(const ProxyContext& proxy) { return std::to_string(proxy.info.max_bulk_bytes); }

// Returns why the value is not an integer in this range, or passes it to `set`.
std::string SetInteger(std::string_view value, int64_t min, int64_t max,
                       absl::FunctionRef<void(int64_t)> set) {
  const std::optional<int64_t> n = redis::ParseInteger(value);
  if (!n.has_value()) return "argument couldn't be parsed into an integer";
  if (*n < min || *n > max) {
    return fmt::format("argument must be between {} and {} inclusive", min, max);
  }
  set(*n);
  return {};
}

std::string SetMaxClients(const ProxyContext& proxy, std::string_view value) {
  size_t clients = 0;
  std::string why =
      SetInteger(value, 1, UINT32_MAX, [&](int64_t n) { clients = static_cast<size_t>(n); });
  if (!why.empty()) return why;
  if (clients > proxy.info.room_for_clients) {
    return fmt::format(
        "The operating system is not able to handle the specified number of clients, try with {}",
        proxy.info.room_for_clients);
  }
  proxy.info.max_clients = clients;
  return {};
}

std::string SlowerThan(const ProxyContext& proxy) {
  return std::to_string(proxy.info.slow_log.slower_than_micros.load());
}
std::string SetSlowerThan(const ProxyContext& proxy, std::string_view value) {
  return SetInteger(value, -1, INT64_MAX,
                    [&](int64_t n) { proxy.info.slow_log.slower_than_micros = n; });
}

std::string SlowLogLength(const ProxyContext& proxy) {
  return std::to_string(proxy.info.slow_log.max_entries());
}
std::string SetSlowLogLength(const ProxyContext& proxy, std::string_view value) {
  return SetInteger(value, 0, kMaxSlowLogEntries,
                    [&](int64_t n) { proxy.info.slow_log.SetMaxEntries(static_cast<size_t>(n)); });
}

std::string SpikeThreshold(const ProxyContext& proxy) {
  return std::to_string(proxy.info.slow_log.spike_millis.load());
}
std::string SetSpikeThreshold(const ProxyContext& proxy, std::string_view value) {
  return SetInteger(value, 0, INT64_MAX, [&](int64_t n) { proxy.info.slow_log.spike_millis = n; });
}

std::string CheckEvents(const ProxyContext&, std::string_view value) {
  const std::optional<uint32_t> classes = redis::ParseEventClasses(value);
  if (!classes.has_value()) return "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
  if ((*classes & redis::kKeyMissEvents) != 0)
    return "key misses (m) are not published, because reads are not logged";
  return {};
}

std::string CheckEventStream(const ProxyContext&, std::string_view value) {
  return std::string(redis::ParseStreamRule(value).status().message());
}

std::string CheckHold(const ProxyContext&, std::string_view value) {
  return SetInteger(value, 0, redis::kMaxHoldSeconds, [](int64_t) {});
}

template <int64_t kMost>
std::string CheckIdmp(const ProxyContext&, std::string_view value) {
  return SetInteger(value, 1, kMost, [](int64_t) {});
}

// By name. Values that tools expect are what ERaftKDB is like: everything is logged and synced.
constexpr Parameter kParameters[] = {
    {"appendfsync", Fixed<kAlways>},
    {"appendonly", Fixed<kYes>},
    {"databases", Fixed<kSixteen>},
    {kExpiryHold, nullptr, CheckHold},
    {"latency-monitor-threshold", SpikeThreshold, SetSpikeThreshold},
    {"maxclients", MaxClients, SetMaxClients},
    {kMaxMemory, Fixed<kZero>},
    {kMaxMemoryPolicy, Fixed<kNoEviction>},
    {kEvents, nullptr, CheckEvents},
    {kEventStream, Fixed<kEmpty>, CheckEventStream},
    {"port", Port},
    {"proto-max-bulk-len", MaxBulk},
    {"save", Fixed<kEmpty>},
    {"slowlog-log-slower-than", SlowerThan, SetSlowerThan},
    {"slowlog-max-len", SlowLogLength, SetSlowLogLength},
    {kIdmpDuration, nullptr, CheckIdmp<rdb::ProducerLimits::kMaxSeconds>},
    {kIdmpMaxSize, nullptr, CheckIdmp<rdb::ProducerLimits::kMaxMessages>},
    {"timeout", Fixed<kZero>},
};

const Parameter* Find(std::string_view name) {
  auto it =
      std::find_if(std::begin(kParameters), std::end(kParameters),
                   [name](const Parameter& p) { return redis::EqualsIgnoreCase(p.name, name); });
  return it == std::end(kParameters) ? nullptr : it;
}

using Values = std::vector<std::pair<std::string_view, std::string>>;

void WriteValues(const Values& values, resp::ReplyWriter& reply) {
  reply.Map(values.size());
  for (const auto& [name, value] : values) reply.Field(name, value);
}

// Returns a setting's text. All groups have the same, but for one that was away when it was set.
absl::StatusOr<std::string> SettingOf(const routing::GroupReplies& replies) {
  std::string letters;
  for (const std::string& bytes : replies.parts) {
    const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
    if (bytes.starts_with('-') || !reply) {
      return absl::UnavailableError(bytes.substr(1, bytes.find('\r') - 1));
    }
    if (letters.empty()) letters = reply->text;
  }
  return letters;
}

bool IsOfIdmp(std::string_view name) { return name == kIdmpDuration || name == kIdmpMaxSize; }

absl::StatusOr<std::string> IdmpOf(std::string_view name, const routing::GroupReplies& replies) {
  KDB_ASSIGN_OR_RETURN(const std::string text, SettingOf(replies));
  const rdb::ProducerLimits limits =
      redis::ParseProducerDefaults(text).value_or(rdb::ProducerLimits{});
  return std::to_string(name == kIdmpDuration ? limits.seconds : limits.messages);
}

absl::StatusOr<std::string> HoldOf(const routing::GroupReplies& replies) {
  KDB_ASSIGN_OR_RETURN(const HoldSummary hold, SummarizeHolds(replies));
  return std::to_string(hold.seconds);
}

bool IsOfLimit(std::string_view name) { return name == kMaxMemory || name == kMaxMemoryPolicy; }

absl::StatusOr<std::string> LimitValue(std::string_view name,
                                       const absl::StatusOr<LimitSummary>& limit) {
  if (!limit.ok()) return limit.status();
  return name == kMaxMemory ? std::to_string(limit->max_bytes) : std::string(limit->policy());
}

// CONFIG GET while it waits for the shard groups. Their answers share it, and the last one ends it.
struct PendingValues {
  Values values;
  resp::Version version;
  LocalCall::Done done;
  size_t awaited;

  // A value that the groups cannot tell is left out. If no other is left, the reply is the error.
  void Take(std::string_view name, const absl::StatusOr<std::string>& value) {
    const auto at = std::ranges::find(values, name, &Values::value_type::first);
    if (value.ok()) {
      at->second = *value;
    } else {
      values.erase(at);
    }
    if (--awaited > 0) return;
    std::string out;
    resp::ReplyWriter reply(version, out);
    values.empty() ? reply.Error(redis::ErrorText(value.status())) : WriteValues(values, reply);
    done(std::move(out));
  }
};

void ConfigGet(LocalCall& call) {
  Values values;
  std::vector<std::string_view> asked;
  for (const Parameter& p : kParameters) {
    auto matches = [&p](std::string_view glob) {
      return redis::GlobMatch(redis::ToLower(glob), p.name);
    };
    if (std::ranges::none_of(call.args.subspan(2), matches)) continue;
    values.emplace_back(p.name, p.get == nullptr ? std::string() : p.get(call.proxy));
    if (p.get == nullptr || (IsOfLimit(p.name) && call.MayHaveLimit()) ||
        (p.name == kEventStream && call.client.database != 0)) {
      asked.push_back(p.name);
    }
  }
  if (asked.empty()) return WriteValues(values, call.reply);
  auto pending = std::make_shared<PendingValues>(
      PendingValues{std::move(values), call.client.version, call.Later(), asked.size()});
  for (const std::string_view name : asked) {
    if (IsOfLimit(name)) {
      AskLimit(call, [pending, name](const absl::StatusOr<LimitSummary>& limit) {
        pending->Take(name, LimitValue(name, limit));
      });
      continue;
    }
    if (name == kEventStream) {
      call.AskDatabase(redis::kKdbStreamRule, [pending](const routing::GroupReplies& replies) {
        pending->Take(kEventStream, SettingOf(replies));
      });
      continue;
    }
    if (IsOfIdmp(name)) {
      call.AskShards(redis::kKdbIdmp, {redis::kKdbIdmp.name},
                     [pending, name](const routing::GroupReplies& replies) {
                       pending->Take(name, IdmpOf(name, replies));
                     });
      continue;
    }
    const redis::Command& question = name == kEvents ? redis::kKdbEvents : redis::kKdbHold;
    call.AskShards(question, {question.name},
                   [pending, name](const routing::GroupReplies& replies) {
                     pending->Take(name, name == kEvents ? SettingOf(replies) : HoldOf(replies));
                   });
  }
}

std::string Failure(std::string_view name, std::string_view why) {
  return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, why);
}

struct Change {
  const Parameter* parameter;
  std::string value;
};

// The error's text, or empty. `args` are names and values in turn.
std::string ParseChanges(const ProxyContext& proxy, std::span<const std::string_view> args,
                         std::vector<Change>* changes) {
  for (size_t i = 0; i < args.size(); i += 2) {
    const Parameter* p = Find(args[i]);
    if (p == nullptr) {
      return fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                         args[i]);
    }
    // Libraries set what they rely on, such as noeviction. The present value changes nothing.
    if (p->set == nullptr && !IsOfLimit(p->name) &&
        !redis::EqualsIgnoreCase(args[i + 1], p->get(proxy))) {
      return Failure(args[i], "can't set immutable config");
    }
    bool repeated = std::any_of(changes->begin(), changes->end(),
                                [p](const Change& c) { return c.parameter == p; });
    if (repeated) return Failure(args[i], "duplicate parameter");
    // Its reply must tell whether the groups have it, whatever becomes of other parameters.
    if (p->name == kExpiryHold && args.size() > 2) return Failure(args[i], "set it on its own");
    // The words of a rule without quotes look like further parameters.
    if (p->name == kEventStream && args.size() > 2)
      return Failure(args[i], "set it on its own, and put the whole rule in quotes");
    if (!changes->empty() && IsOfIdmp(p->name) != IsOfIdmp(changes->front().parameter->name)) {
      return Failure(args[i], "set the stream-idmp parameters apart from others");
    }
    changes->push_back({p, std::string(args[i + 1])});
  }
  return {};
}

// Changes this proxy's parameters, if the limit has the wanted values already. Returns an error's
// text, or empty.
std::string SetInProxy(const ProxyContext& proxy, const std::vector<Change>& changes,
                       const absl::StatusOr<LimitSummary>& limit) {
  for (const auto& [parameter, value] : changes) {
    if (!IsOfLimit(parameter->name)) continue;
    const absl::StatusOr<std::string> present = LimitValue(parameter->name, limit);
    if (!present.ok()) return std::string(present.status().message());
    if (redis::EqualsIgnoreCase(value, *present)) continue;
    return Failure(parameter->name, "can't set immutable config; use kdbctl database set");
  }
  for (const auto& [parameter, value] : changes) {
    if (parameter->set == nullptr) continue;
    const std::string why = parameter->set(proxy, value);
    if (!why.empty()) return Failure(parameter->name, why);
  }
  return {};
}

// Changes nothing until the database's group has reported its limit.
void SetAfterLimit(LocalCall& call, std::vector<Change> changes) {
  AskLimit(call, [proxy = call.proxy, changes = std::move(changes), shards = call.Shards(),
                  done = call.Later()](const absl::StatusOr<LimitSummary>& limit) mutable {
    const std::string error = SetInProxy(proxy, changes, limit);
    if (!error.empty()) return done(fmt::format("-{}\r\n", error));
    const auto events = std::ranges::find(changes, Find(kEvents), &Change::parameter);
    if (events == changes.end()) return done("+OK\r\n");
    shards(redis::kKdbSetEvents, {redis::kKdbSetEvents.name, events->value},
           [done = std::move(done)](const routing::GroupReplies& replies) mutable {
             for (const std::string& part : replies.parts) {
               if (part.starts_with('-')) return done(part);
             }
             done("+OK\r\n");
           });
  });
}

// `rule` is valid.
void SetEventStream(LocalCall& call, std::string_view rule) {
  if (call.client.database != 0) {
    return call.TellDatabase(redis::kKdbSetStreamRule, {redis::kKdbSetStreamRule.name, rule},
                             call.Later());
  }
  if (!redis::ParseStreamRule(rule).value().has_value()) return call.reply.Ok();
  call.reply.Error(Failure(kEventStream,
                           "database 0 spans all shard groups, so it cannot have an event stream; "
                           "SELECT one of the databases 1 to 15"));
}

// The groups keep the value that is 0 here.
void SetIdmp(LocalCall& call, const std::vector<Change>& changes) {
  rdb::ProducerLimits limits{.seconds = 0, .messages = 0};
  for (const auto& [parameter, value] : changes) {
    (parameter->name == kIdmpDuration ? limits.seconds : limits.messages) =
        static_cast<uint64_t>(redis::ParseInteger(value).value());
  }
  const std::string text = redis::FormatProducerDefaults(limits);
  call.TellShards(redis::kKdbSetIdmp, {redis::kKdbSetIdmp.name, text}, call.Later());
}

// As in Redis 7, every name is checked before anything changes.
void Set(LocalCall& call) {
  std::span<const std::string_view> args = call.args.subspan(2);
  if (args.size() % 2 != 0) return call.reply.Error("ERR syntax error");
  std::vector<Change> changes;
  if (std::string error = ParseChanges(call.proxy, args, &changes); !error.empty())
    return call.reply.Error(error);
  const bool names_limit = std::ranges::any_of(
      changes, [](const Change& change) { return IsOfLimit(change.parameter->name); });
  if (names_limit && call.client.database != 0) return SetAfterLimit(call, std::move(changes));
  if (const std::string error = SetInProxy(call.proxy, changes, LimitSummary()); !error.empty())
    return call.reply.Error(error);
  for (const Change& change : changes) {
    if (IsOfIdmp(change.parameter->name)) return SetIdmp(call, changes);
    if (change.parameter->name == kExpiryHold) {
      return SetHold(call.Shards(), redis::ParseInteger(change.value).value(),
                     call.proxy.clock.WallMillis(), call.Later());
    }
    if (change.parameter->name == kEventStream) return SetEventStream(call, change.value);
    if (change.parameter->name != kEvents) continue;
    return call.TellShards(redis::kKdbSetEvents, {redis::kKdbSetEvents.name, change.value},
                           call.Later());
  }
  call.reply.Ok();
}

void ResetStat(LocalCall& call) {
  call.CollectCounts([&info = call.proxy.info, &usage = call.usage, done = call.Later()]() mutable {
    for (auto* counter :
         {&info.connections_received, &info.connections_rejected, &info.commands_processed,
          &info.input_bytes, &info.output_bytes, &info.unanswered_proxies}) {
      counter->store(0);
    }
    usage.Reset();
    done("+OK\r\n");
  });
}

}  // namespace

std::span<const LocalRow> ConfigRows() {
  static constexpr LocalRow kRows[] = {
      {"config|get", ConfigGet},
      {"config|help", ReplyHelp},
      {"config|resetstat", ResetStat},
      {"config|set", Set},
  };
  return kRows;
}

}  // namespace kdb::proxy

#include "pkg/testing/sim/checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <charconv>
#include <map>
#include <utility>

#include "pkg/testing/linearizability.h"
#include "pkg/testing/sim/client.h"

namespace kdb::sim {
namespace {

using testing::Operation;
using testing::OpKind;

const std::string& KeyOf(const Call& call) { return call.args[1]; }
bool IsOf(const Call& call, char kind) { return KeyOf(call)[0] == kind; }
// Whether it writes a value with a TTL that may run out: "set", key, value, "px", TTL. Clocks that
// leap by a year end any TTL.
bool Expires(const Call& call, const World& world) {
  return call.args[0] == "set" && call.args.size() > 3 &&
         (call.args[4] != kOutlivesAll || world.scenario.clocks_return);
}

TtlWrite TtlWriteOf(const Call& call, const World& world) {
  return {.slots = {shard::SlotOf(KeyOf(call))},
          .sent = Timeline::Time(call.call),
          .answered = call.outcome == Outcome::kDone ? Timeline::Time(call.ret) : world.loop.Now(),
          .ttl = std::chrono::milliseconds(std::stoll(call.args[4]))};
}

// The reads of restored backups are in the history too, and a restore trusts wall clocks.
int64_t MayVanishAt(const Call& call, const World& world) {
  if (world.scenario.backups) return call.call;
  const TtlWrite write = TtlWriteOf(call, world);
  return world.expiry.Earliest(write, write.sent + write.ttl).count();
}

// One operation of the checker's model for each key of a call.
void AddOperations(const Call& call, const World& world, std::vector<Operation>& history) {
  auto add = [&](OpKind kind, const std::string& key, std::string argument, size_t result) {
    Operation op{.key = key,
                 .kind = kind,
                 .argument = std::move(argument),
                 .call = call.call,
                 .ret = call.ret,
                 .client = call.client};
    if (call.outcome == Outcome::kDone) op.result = call.results[result];
    history.push_back(std::move(op));
  };
  const std::string& name = call.args[0];
  if (name == "get") add(OpKind::kGet, KeyOf(call), "", 0);
  if (name == "set") add(OpKind::kSet, KeyOf(call), call.args[2], 0);
  if (Expires(call, world)) {
    history.push_back({.key = KeyOf(call),
                       .kind = OpKind::kExpire,
                       .argument = call.args[2],
                       .call = MayVanishAt(call, world),
                       .client = call.client});
  }
  if (name == "del") add(OpKind::kDel, KeyOf(call), "", 0);
  if (name == "incr") add(OpKind::kIncr, KeyOf(call), "1", 0);
  if (name == "incrby") add(OpKind::kIncr, KeyOf(call), call.args[2], 0);
  if (name == "append") add(OpKind::kAppend, KeyOf(call), call.args[2], 0);
  for (size_t i = 1; name == "mget" && i < call.args.size(); ++i) {
    add(OpKind::kGet, call.args[i], "", i - 1);
  }
  for (size_t i = 1; name == "mset" && i + 1 < call.args.size(); i += 2) {
    add(OpKind::kSet, call.args[i], call.args[i + 1], 0);
  }
}

void AddFlush(const Call& call, const std::vector<std::string>& keys,
              std::vector<Operation>& history) {
  for (const std::string& key : keys) {
    history.push_back({.key = key,
                       .kind = OpKind::kDel,
                       .call = call.call,
                       .ret = call.ret,
                       .client = call.client});
  }
}

void CheckHistory(const std::vector<Call>& calls, World& world) {
  std::vector<Operation> history;
  const std::vector<std::string> keys = Client::Keys(world.scenario);
  for (const Call& call : calls) {
    if (call.args[0] == "flushall" && call.outcome != Outcome::kNothing)
      AddFlush(call, keys, history);
    // Accounts are judged by their sums: whether a transaction took effect is a choice too many.
    if (call.outcome != Outcome::kNothing && !IsOf(call, 'x')) {
      AddOperations(call, world, history);
    }
  }
  testing::CheckReport report = testing::CheckLinearizable(history);
  for (const std::string& problem : report.problems) world.Problem(problem);
}

// The last value read of each key of `kind`.
std::map<std::string, std::string> LastValues(const std::vector<Call>& calls, char kind) {
  std::map<std::string, std::string> values;
  for (const Call& call : calls) {
    if (!IsOf(call, kind) || call.args[0] != "get" || call.outcome != Outcome::kDone) continue;
    values[KeyOf(call)] = call.results[0].value_or("");
  }
  return values;
}

void CheckCounters(const std::vector<Call>& calls, World& world) {
  std::map<std::string, std::pair<int64_t, int64_t>> bounds;  // acknowledged, and with those open
  for (const Call& call : calls) {
    if (!IsOf(call, 'c') || call.args[0] != "incr" || call.outcome == Outcome::kNothing) continue;
    auto& [least, most] = bounds[KeyOf(call)];
    ++most;
    if (call.outcome == Outcome::kDone) ++least;
  }
  std::map<std::string, std::string> values = LastValues(calls, 'c');
  for (const auto& [key, bound] : bounds) {
    const std::string& text = values[key];
    int64_t value = 0;
    std::from_chars(text.data(), text.data() + text.size(), value);
    if (value >= bound.first && value <= bound.second) continue;
    world.Problem(
        fmt::format("counter {} is {}, not in [{}, {}]", key, value, bound.first, bound.second));
  }
}

size_t Occurrences(const std::string& text, const std::string& word) {
  size_t n = 0;
  for (size_t at = text.find(word); at != text.npos; at = text.find(word, at + 1)) ++n;
  return n;
}

void CheckLogs(const std::vector<Call>& calls, World& world) {
  std::map<std::string, std::string> values = LastValues(calls, 'a');
  for (const Call& call : calls) {
    if (!IsOf(call, 'a') || call.args[0] != "append") continue;
    size_t least = call.outcome == Outcome::kDone ? 1 : 0;
    size_t most = call.outcome == Outcome::kNothing ? 0 : 1;
    size_t n = Occurrences(values[KeyOf(call)], call.args[2]);
    if (n >= least && n <= most) continue;
    world.Problem(fmt::format("log {} has {} {} times, not {} to {}", KeyOf(call), call.args[2], n,
                              least, most));
  }
}

void CheckPairs(const std::vector<Call>& calls, World& world) {
  for (const Call& call : calls) {
    if (!IsOf(call, 'p') || call.args[0] != "mget" || call.outcome != Outcome::kDone) continue;
    if (call.results[0] == call.results[1]) continue;
    world.Problem(fmt::format("{} saw half of an MSET: {} and {}", fmt::join(call.args, " "),
                              call.results[0].value_or("(nil)"),
                              call.results[1].value_or("(nil)")));
  }
}

void CheckAccountSums(const std::vector<Call>& calls, World& world) {
  for (const Call& call : calls) {
    if (!IsOf(call, 'x') || call.args[0] != "mget" || call.outcome != Outcome::kDone) continue;
    const std::string first = call.results[0].value_or("0"), second = call.results[1].value_or("0");
    if (std::stoll(first) + std::stoll(second) == 0) continue;
    world.Problem(
        fmt::format("{} saw {} and {}, whose sum is not 0: half of a transaction, or one "
                    "that did not notice a change",
                    fmt::join(call.args, " "), first, second));
  }
}

void CheckExpiry(const std::vector<Call>& calls, World& world) {
  std::map<std::string_view, TtlWrite> writes;  // by value: each is written once
  for (const Call& call : calls) {
    if (!Expires(call, world) || call.outcome != Outcome::kDone) continue;
    writes[call.args[2]] = TtlWriteOf(call, world);
  }
  for (const Call& call : calls) {
    if (call.args[0] != "get" || call.outcome != Outcome::kDone) continue;
    const auto write = writes.find(call.results[0].value_or(""));
    if (write == writes.end()) continue;
    const int64_t gone = world.expiry.Latest(write->second, Timeline::Time(call.ret)).count();
    if (call.call <= gone) continue;
    world.Problem(fmt::format("expired value: {} was seen at {} by a GET that began {} ms too late",
                              write->first, KeyOf(call), (call.call - gone) / 1'000'000));
  }
}

void CheckTtlLives(const std::vector<Call>& calls, World& world) {
  std::vector<FlushSpan> flushes;
  for (const Call& call : calls) {
    if (call.args[0] != "flushall" || call.outcome == Outcome::kNothing) continue;
    flushes.push_back({Timeline::Time(call.call), Timeline::Time(call.ret)});
  }
  for (const TtlLife& life : world.ttl_lives) {
    std::string violation = JudgeLife(life, world.expiry, flushes);
    if (!violation.empty()) world.Problem(std::move(violation));
  }
}

}  // namespace

void CheckCalls(const std::vector<Call>& calls, World& world) {
  CheckHistory(calls, world);
  CheckPairs(calls, world);
  CheckAccountSums(calls, world);
  CheckExpiry(calls, world);
  CheckTtlLives(calls, world);
}

void CheckAccounts(const std::vector<Call>& calls, World& world) {
  CheckCounters(calls, world);
  CheckLogs(calls, world);
}

}  // namespace kdb::sim

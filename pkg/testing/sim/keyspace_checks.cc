#include "pkg/testing/sim/keyspace_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/copies/copies.h"
#include "pkg/testing/sim/drawn/table_client.h"
#include "pkg/testing/sim/loans/bank.h"
#include "pkg/testing/sim/loans/pipelines.h"
#include "pkg/testing/sim/queues.h"

namespace kdb::sim {
namespace {

class KeyspaceJudge {
 public:
  KeyspaceJudge(const std::vector<Call>& calls, World& world)
      : world_(world),
        other_keys_(Client::Keys(world.scenario).size() + Queues::MostKeys(world.scenario) +
                    TableClients::MostKeys(world.scenario) + Copies::MostKeys(world.scenario) +
                    Bank::MostKeys(world.scenario) + Pipelines::MostKeys(world.scenario) +
                    world.ttl_keys) {
    for (const Call& call : calls) {
      if (call.outcome == Outcome::kNothing) continue;
      if (call.args[0] == "flushall") flushes_.push_back(&call);
      if (call.args[0] != "wide-mset") continue;
      writes_.push_back(&call);
      by_value_[call.args[2]] = &call;
    }
  }

  void Judge(const Call& read) {
    const std::string& name = read.args[0];
    if (name == "dbsize") {
      CheckCount(read, "DBSIZE", std::stoull(read.results[0].value_or("0")), other_keys_);
    } else if (name == "keys" || name == "scan") {
      const char* shown = name == "keys" ? "KEYS" : "SCAN";
      if (std::set(read.results.begin(), read.results.end()).size() != read.results.size()) {
        Blame(read, fmt::format("{} shows a key twice", shown));
      }
      CheckCount(read, shown, read.results.size(), 0);
    } else if (name == "wide-mget") {
      CheckValues(read);
    }
  }

 private:
  using Calls = std::vector<const Call*>;

  // True if one of `done` ended before the read, and none of `undone` can have followed it.
  static bool Prevails(const Calls& done, const Calls& undone, const Call& read) {
    return std::any_of(done.begin(), done.end(), [&](const Call* call) {
      return call->ret < read.call && std::none_of(undone.begin(), undone.end(), [&](auto* other) {
               return other->call <= read.ret && other->ret >= call->call;
             });
    });
  }

  void CheckCount(const Call& read, const char* name, size_t count, size_t others) {
    const size_t least = Prevails(writes_, flushes_, read) ? kWideKeys : 0;
    const size_t most = others + (Prevails(flushes_, writes_, read) ? 0 : kWideKeys);
    if (count >= least && count <= most) return;
    Blame(read, fmt::format("{} finds {} keys, not {} to {}", name, count, least, most));
  }

  void CheckValues(const Call& read) {
    std::set<std::string> values;
    size_t found = 0;
    for (const std::optional<std::string>& value : read.results) {
      if (!value.has_value()) continue;
      ++found;
      values.insert(*value);
    }
    CheckCount(read, "MGET", found, 0);
    for (const std::string& value : values) {
      const size_t mark = value.find(kOverwritten);
      const auto write = by_value_.find(value.substr(0, mark));
      if (write == by_value_.end())
        return Blame(read, "MGET sees " + value + ", which was not set");
      const int64_t ended = write->second->ret;
      const auto follows = [&](const Call* c) { return ended < c->call && c->ret < read.call; };
      if ((mark != value.npos && ended < read.call) ||
          std::any_of(writes_.begin(), writes_.end(), follows) ||
          std::any_of(flushes_.begin(), flushes_.end(), follows)) {
        return Blame(read, "MGET sees the old value " + value);
      }
    }
  }

  void Blame(const Call& read, const std::string& what) {
    world_.Problem(
        fmt::format("{} (called by {} at {} ms)", what, read.client, read.call / 1'000'000));
  }

  World& world_;
  const size_t other_keys_;
  Calls writes_;  // these two have no return time while their outcome is open
  Calls flushes_;
  std::map<std::string, const Call*> by_value_;
};

}  // namespace

void CheckKeyspaceCalls(const std::vector<Call>& calls, World& world) {
  KeyspaceJudge judge(calls, world);
  for (const Call& call : calls) {
    if (call.outcome == Outcome::kDone) judge.Judge(call);
  }
}

}  // namespace kdb::sim

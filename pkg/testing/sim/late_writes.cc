#include "pkg/testing/sim/late_writes.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <string>
#include <utility>

namespace kdb::sim {
namespace {

// The values that it writes; each is written once in a simulation.
std::vector<std::string> ValuesOf(const Call& call) {
  const std::string& name = call.args[0];
  if (name != "set" && name != "append" && name != "mset") return {};
  std::vector<std::string> values;
  for (size_t i = 2; i < call.args.size(); i += 2) {
    if (call.args[i].starts_with('[')) values.push_back(call.args[i]);
  }
  return values;
}

bool Reads(const Call& call, const std::string& key) {
  return call.outcome == Outcome::kDone && call.args[0] == "get" && call.args[1] == key;
}

// Whether `value` is seen by a read that came after one, itself begun after `decided`, that did not
// see it.
bool CameLate(const std::vector<Call>& calls, const std::string& key, const std::string& value,
              int64_t decided) {
  int64_t absent = testing::Operation::kOpen;  // since then
  for (const Call& read : calls) {
    if (read.call <= decided || !Reads(read, key)) continue;
    bool seen = read.results[0].value_or("").find(value) != std::string::npos;
    if (seen && read.call > absent) return true;
    if (!seen) absent = std::min(absent, read.ret);
  }
  return false;
}

void CheckValues(const std::vector<Call>& calls, const DecidedAt& decided_at, World& world) {
  for (const Call& write : calls) {
    if (write.outcome != Outcome::kOpen) continue;
    std::vector<std::string> values = ValuesOf(write);
    for (size_t i = 0; i < values.size(); ++i) {
      const std::string& key = write.args[1 + 2 * i];
      if (!CameLate(calls, key, values[i], decided_at(write.call))) continue;
      world.Problem(
          fmt::format("late write: {} of {} took effect after its deadline", values[i], key));
    }
  }
}

int64_t NumberRead(const Call& read) {
  const std::string text = read.results[0].value_or("0");
  int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// Nobody can tell which INCR took effect, only how many: between two reads of a key to which
// nothing else is done no more than were not decided before the first.
void CheckLateCounters(const std::vector<Call>& calls, const DecidedAt& decided_at, World& world) {
  std::map<std::string, std::vector<std::pair<int64_t, int64_t>>> under_way;  // from, to
  for (const Call& call : calls) {
    if (call.args[0] != "incr" || call.outcome == Outcome::kNothing) continue;
    const bool done = call.outcome == Outcome::kDone;
    under_way[call.args[1]].emplace_back(call.call, done ? call.ret : decided_at(call.call));
  }
  std::map<std::string, const Call*> last;
  for (const Call& read : calls) {
    const std::string& key = read.args[1];
    if (key[0] != 'c' || !Reads(read, key)) continue;
    const Call*& before = last[key];
    if (before != nullptr) {
      if (read.call <= before->ret) continue;
      const auto& incrs = under_way[key];
      const int64_t most = std::count_if(incrs.begin(), incrs.end(), [&](const auto& incr) {
        return incr.first <= read.ret && incr.second >= before->call;
      });
      const int64_t more = NumberRead(read) - NumberRead(*before);
      if (more > most) {
        world.Problem(fmt::format("late write: {} grew by {} where {} INCRs were under way", key,
                                  more, most));
      }
    }
    before = &read;
  }
}

}  // namespace

void CheckLateWrites(const std::vector<Call>& calls, const DecidedAt& decided_at, World& world) {
  CheckValues(calls, decided_at, world);
  CheckLateCounters(calls, decided_at, world);
}

}  // namespace kdb::sim

#include "pkg/testing/sim/loans/timekeeper.h"

#include <fmt/format.h>

#include <array>
#include <cstdlib>
#include <utility>

namespace kdb::sim {
namespace {

constexpr char kReadTime[] = "return redis.call('time')";
// Two times within this distance of the true time are less than exec::kMaxScriptTimeLeadMs apart.
constexpr int64_t kFarFromTrueTimeMs = 4000;

const std::string& TimeKey(size_t key) {
  static const std::array<std::string, TimeReadings::kKeys> kNames = {
      BankKey("time", 0, 3), BankKey("time", 3, 3), BankKey("time", 5, 3)};
  return kNames.at(key);
}

}  // namespace

std::string TimeReadings::Add(size_t key, int64_t before_us, int64_t time_us) {
  const bool is_new = keys_[key].insert(time_us).second;
  if (is_new && time_us > before_us) return "";
  return fmt::format("TIME does not rise for {}: a script has read {}, after {}", TimeKey(key),
                     time_us, is_new ? before_us : time_us);
}

void Timekeeper::Act() {
  const size_t first = random_.Uniform(TimeReadings::kKeys);
  std::vector<Use> uses = {{first, readings_.Latest(first)}};
  if (random_.OneIn(3)) {
    const size_t second = (first + 1) % TimeReadings::kKeys;
    uses.push_back({second, readings_.Latest(second)});
  }
  if (!random_.OneIn(4)) {
    return Command(DrawScript(uses), [this, uses](const resp::Reply& time) { Judge(uses, time); });
  }
  Transaction({DrawScript(uses), DrawScript(uses)}, {}, [this, uses](const resp::Reply& reply) {
    for (const resp::Reply& time : reply.elements) Judge(uses, time);
  });
}

Words Timekeeper::DrawScript(const std::vector<Use>& uses) {
  Words args{random_.OneIn(2) ? "eval" : "eval_ro", kReadTime, std::to_string(uses.size())};
  for (const Use& use : uses) args.push_back(TimeKey(use.key));
  return args;
}

// TIME follows clocks that jump far, also backwards. docs/commands.md states that exception.
void Timekeeper::Judge(const std::vector<Use>& uses, const resp::Reply& time) {
  if (IsError(time)) return;
  const int64_t time_us = std::stoll(std::string(time.elements.at(0).text)) * 1'000'000 +
                          std::stoll(std::string(time.elements.at(1).text));
  const int64_t true_ms = kEpochMs + Now() / 1'000'000;
  const bool is_far = std::abs(time_us / 1000 - true_ms) > kFarFromTrueTimeMs;
  if (is_far && world_.scenario.Has(Fault::kClock)) return;
  for (const Use& use : uses) {
    std::string violation = readings_.Add(use.key, use.before_us, time_us);
    if (!violation.empty()) world_.Problem(std::move(violation));
  }
}

}  // namespace kdb::sim

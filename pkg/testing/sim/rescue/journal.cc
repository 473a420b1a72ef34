#include "pkg/testing/sim/rescue/journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kdb::sim {
namespace {

bool HasEntry(const std::string& value, const std::string& entry) {
  return value.find(entry) != value.npos;
}

// "A proxy that is cut off together with the old majority keeps serving the old data." Only leases
// could stop that proxy.
bool IsUnheard(const Deed& deed, const Aftermath& after) {
  return !deed.proxy.empty() && after.heard_proxies && !after.heard_proxies->contains(deed.proxy);
}

// Returns why the deed's effect must not be gone, or null if it may be.
const char* WhyItMustLast(const Deed& deed, const Aftermath& after) {
  if (deed.ended < after.whole_until) return "it ended before the reported time";
  if (after.complete) return "the copies had all committed entries";
  if (deed.began > after.planned_at && !IsUnheard(deed, after)) return "it began after the plan";
  return nullptr;
}

}  // namespace

size_t Journal::Add(Deed deed) {
  deeds_.push_back(std::move(deed));
  return deeds_.size() - 1;
}

std::string Journal::EntryOf(size_t number) { return fmt::format("<{}>", number); }

std::vector<std::string> Journal::Judge(const Aftermath& after) const {
  std::vector<std::vector<Kept>> kept(after.values.size());
  for (size_t number = 0; number < deeds_.size(); ++number) {
    const Deed& deed = deeds_[number];
    if (!deed.writes || deed.outcome != Outcome::kDone) continue;
    for (const size_t key : deed.keys) {
      const size_t at = after.values[key].find(EntryOf(number));
      if (at != std::string::npos) kept[key].push_back({number, at});
    }
  }
  std::vector<std::string> violations;
  for (size_t number = 0; number < deeds_.size(); ++number) {
    std::string violation =
        deeds_[number].writes ? JudgeWrite(number, after) : JudgeRead(number, after, kept);
    if (!violation.empty()) violations.push_back(std::move(violation));
  }
  return violations;
}

// "If the best copy is that of a deposed member, a later write may also count twice, or count
// despite an error."
std::string Journal::JudgeWrite(size_t number, const Aftermath& after) const {
  const Deed& deed = deeds_[number];
  const std::string entry = EntryOf(number);
  std::vector<size_t> lacking;
  for (const size_t key : deed.keys) {
    const std::string& value = after.values[key];
    if (!HasEntry(value, entry)) {
      lacking.push_back(key);
    } else if (!after.forked && value.find(entry) != value.rfind(entry)) {
      return fmt::format("write {} is twice in key {}", entry, key);
    } else if (!after.forked && deed.outcome == Outcome::kNothing) {
      return fmt::format("write {} was refused, but is in key {}", entry, key);
    }
  }
  const bool in_part = lacking.size() < deed.keys.size();
  if (lacking.empty() || (deed.outcome != Outcome::kDone && !in_part)) return "";
  const char* why = WhyItMustLast(deed, after);
  for (const size_t key : lacking) {
    if (!after.exposed(key, entry)) why = "only groups that were not lost had it";
  }
  if (why == nullptr) return "";
  return fmt::format("{} {} is lost in key {}, although {}",
                     in_part ? "half of transaction" : "acknowledged write", entry, lacking[0],
                     why);
}

std::string Journal::JudgeRead(size_t number, const Aftermath& after,
                               const std::vector<std::vector<Kept>>& kept) const {
  const Deed& read = deeds_[number];
  for (size_t i = 0; i < read.values.size(); ++i) {
    const size_t key = read.keys[i];
    const char* why = WhyItMustLast(read, after);
    const bool lasted = after.values[key].starts_with(read.values[i]);
    if (why != nullptr && !lasted) {
      return fmt::format("what read {} saw of key {} is lost, although {}", number, key, why);
    }
    if (IsUnheard(read, after)) continue;
    for (const auto& [write, at] : kept[key]) {
      if (deeds_[write].ended >= read.began) continue;
      // A search for each write would take minutes in a long run.
      if (lasted ? at < read.values[i].size() : HasEntry(read.values[i], EntryOf(write))) continue;
      return fmt::format("read {} of key {} lacks the earlier write {}", number, key,
                         EntryOf(write));
    }
  }
  return "";
}

size_t Journal::CountLost(const std::vector<std::string>& values) const {
  size_t lost = 0;
  for (size_t number = 0; number < deeds_.size(); ++number) {
    const Deed& deed = deeds_[number];
    const auto lacks = [&](size_t key) { return !HasEntry(values[key], EntryOf(number)); };
    if (deed.writes && deed.outcome == Outcome::kDone && std::ranges::any_of(deed.keys, lacks)) {
      ++lost;
    }
  }
  return lost;
}

}  // namespace kdb::sim

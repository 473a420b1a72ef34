#include "pkg/rescue/findings.h"

#include <fmt/format.h>

#include <algorithm>

#include "absl/strings/escaping.h"

namespace kdb::rescue {
namespace {

constexpr size_t kShownKeyBytes = 200;
constexpr size_t kShownKeys = 50;

std::string FormatHalf(const HalfTransaction& half) {
  std::vector<std::string> keys;
  for (const Key& key : half.keys) {
    if (keys.size() == kShownKeys) break;
    keys.push_back(Describe(key));
  }
  if (half.keys.size() > keys.size()) {
    keys.push_back(fmt::format("{} more", half.keys.size() - keys.size()));
  }
  return fmt::format(
      "  done in group {}, lost in group {}: {}{}\n", half.done_in, half.missing_in,
      keys.empty() ? "the transaction names no keys" : fmt::format("{}", fmt::join(keys, ", ")),
      half.all_keys ? "" : "; its keys in the lost group are not known");
}

}  // namespace

std::string Describe(const std::string& member, const Damage& damage) {
  std::vector<std::string> losses;
  if (!damage.unusable.empty()) losses.push_back("its copy is not used: " + damage.unusable);
  if (!damage.slots.empty()) {
    losses.push_back(fmt::format("slots {} cannot be read", shard::FormatSlots(damage.slots)));
  }
  if (damage.cut_short) losses.emplace_back("the end of its log cannot be applied");
  for (const std::string& records : damage.lacks) losses.push_back("the copy has lost " + records);
  return fmt::format("{} is damaged: {}", member, fmt::join(losses, "; "));
}

std::string Describe(const Key& key) {
  return fmt::format("\"{}\"{}{}", absl::CHexEscape(key.name.substr(0, kShownKeyBytes)),
                     key.name.size() > kShownKeyBytes ? "..." : "",
                     key.database == 0 ? "" : fmt::format(" (database {})", key.database));
}

std::string FormatFindings(const Findings& findings) {
  std::string text;
  for (const auto& [member, damage] : findings.damaged) text += Describe(member, damage) + "\n";
  for (const auto& [member, slots] : findings.stand_ins) {
    text += fmt::format("slots {} come from {} instead\n", shard::FormatSlots(slots), member);
  }
  auto has_slots = [](const auto& member) { return !member.second.slots.empty(); };
  if (std::ranges::any_of(findings.damaged, has_slots)) {
    text += "A transaction on a damaged slot and on others may be only partly applied.\n";
  }
  if (findings.half_transactions.empty() && findings.more_half_transactions) {
    text += "The search for partly applied transactions was incomplete.\n";
  }
  if (findings.half_transactions.empty()) return text;
  text +=
      "These transactions may be only partly applied. Others may be missing from this list, which "
      "comes from the logs of the other groups:\n";
  for (const HalfTransaction& half : findings.half_transactions) text += FormatHalf(half);
  if (findings.more_half_transactions) text += "  and more\n";
  return text;
}

}  // namespace kdb::rescue

#include "pkg/testing/sim/copies/score_ledger.h"

#include <fmt/format.h>

#include <algorithm>

namespace kdb::sim {

std::string ScoreLedger::Member(size_t member) const {
  return fmt::format("m{:02}", member).append(padding_, '.');
}

std::string ScoreLedger::Incremented(size_t member, int64_t before, int64_t score) {
  acknowledged_[member] = std::max(acknowledged_[member], score);
  return CheckScore(member, before + 1, score);
}

std::string ScoreLedger::Check(const std::vector<std::string_view>& listing,
                               const Scores& least) const {
  if (listing.size() != 2 * kMembers) {
    return fmt::format("has {} members, not {}", listing.size() / 2, kMembers);
  }
  for (size_t member = 0; member < kMembers; ++member) {
    const auto found = std::ranges::find(listing, Member(member));
    if (found == listing.end()) return fmt::format("lacks member {}", member);
    std::string violation = CheckScore(member, least[member], std::stoll(std::string(found[1])));
    if (!violation.empty()) return violation;
  }
  return "";
}

std::string ScoreLedger::CheckScore(size_t member, int64_t least, int64_t score) const {
  if (flushes_) least = 0;
  if (score >= least && score <= possible_[member]) return "";
  return fmt::format("gives member {} the score {}, not {} to {}", member, score, least,
                     possible_[member]);
}

}  // namespace kdb::sim

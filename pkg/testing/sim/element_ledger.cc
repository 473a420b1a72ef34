#include "pkg/testing/sim/element_ledger.h"

#include <fmt/format.h>

namespace kdb::sim {

void ElementLedger::Offered(const std::string& element, Pool pool, int64_t now) {
  entries_[element] = {.pool = pool, .offered = now, .possible = true};
}

void ElementLedger::Delivered(std::string_view element) {
  ++entries_[std::string(element)].deliveries;
  ++deliveries_;
}

bool ElementLedger::WasDelivered(const std::string& element) const {
  return entries_.at(element).deliveries > 0;
}

std::vector<std::string> ElementLedger::Check(int64_t flushed) const {
  std::vector<std::string> problems;
  std::map<Pool, std::vector<std::string_view>> lost;
  for (const auto& [element, entry] : entries_) {
    if (entry.deliveries > 1 || entry.moves > 1) {
      problems.push_back(fmt::format("element {:.20} was delivered twice", element));
    } else if (!entry.possible && entry.deliveries + entry.moves > 0) {
      problems.push_back(fmt::format("element {:.20} was delivered, but never pushed", element));
    } else if (entry.pushed && entry.deliveries == 0 && !entry.excused && entry.offered > flushed) {
      lost[entry.pool].push_back(element);
    }
  }
  for (const auto& [pool, elements] : lost) {
    const uint64_t doubts = doubts_.contains(pool) ? doubts_.at(pool) : 0;
    if (elements.size() <= doubts) continue;
    problems.push_back(
        fmt::format("elements were lost: {} of the {} in database {}, such as {:.20}; pops of "
                    "unknown outcome explain {}",
                    elements.size(), pool.lists ? "lists" : "sorted sets", pool.database,
                    elements.front(), doubts));
  }
  return problems;
}

}  // namespace kdb::sim

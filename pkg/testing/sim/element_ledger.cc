#include "pkg/testing/sim/element_ledger.h"

#include <fmt/format.h>

#include <functional>

namespace kdb::sim {

void ElementLedger::Offered(const std::string& element, Pool pool, int64_t now) {
  entries_[element] = {.pool = pool, .offered = now, .possible = true};
}

void ElementLedger::Delivered(std::string_view element) {
  ++entries_[std::string(element)].deliveries;
  ++deliveries_;
}

// It searches the bytes, because a run nests the replies of its ops. A popped element follows
// another line of its reply. That of BLMOVE does not.
void ElementLedger::Logged(std::string_view batch_reply) {
  constexpr std::string_view kLineEnd = "\r\n";
  constexpr size_t kNone = std::string_view::npos;
  for (size_t at = batch_reply.find("\r\n["); at != kNone; at = batch_reply.find("\r\n[", at + 1)) {
    const size_t length_at = batch_reply.rfind('$', at);
    if (length_at == kNone || !batch_reply.substr(0, length_at).ends_with(kLineEnd)) continue;
    const std::string_view rest = batch_reply.substr(at + kLineEnd.size());
    const auto entry = entries_.find(std::string(rest.substr(0, rest.find(kLineEnd))));
    if (entry == entries_.end()) continue;
    entry->second.pops.insert(std::hash<std::string_view>()(batch_reply) + at);
  }
}

bool ElementLedger::WasDelivered(const std::string& element) const {
  return entries_.at(element).deliveries > 0;
}

std::vector<std::string> ElementLedger::Check(int64_t flushed, bool sees_all_pops) const {
  std::vector<std::string> problems;
  std::map<Pool, std::vector<std::string_view>> lost;
  for (const auto& [element, entry] : entries_) {
    if (entry.deliveries > 1 || entry.moves > 1) {
      problems.push_back(fmt::format("element {:.20} was delivered twice", element));
    } else if (!entry.possible && entry.deliveries + entry.moves > 0) {
      problems.push_back(fmt::format("element {:.20} was delivered, but never pushed", element));
    } else if (entry.pushed && entry.deliveries == 0 && !entry.excused && entry.offered > flushed) {
      if (entry.pops.size() > entry.received || !sees_all_pops) {
        lost[entry.pool].push_back(element);
        continue;
      }
      problems.push_back(fmt::format(
          "elements were lost: {:.20}, which no pop of unknown outcome has taken", element));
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

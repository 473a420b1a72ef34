#include "pkg/testing/sim/order/precedence.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>

namespace kdb::order {

Precedence::Precedence(size_t calls) : calls_(calls), later_(2 * calls + 1) {
  for (size_t call = 0; call < calls; ++call) later_[calls + call] = {call, calls + call + 1};
}

void Precedence::Order(size_t first, size_t second) {
  if (first != second) later_[first].push_back(second);
}

void Precedence::OrderBeforeAll(size_t first, size_t from) {
  if (from < calls_) Order(first, calls_ + from);
}

std::vector<size_t> Precedence::FindCycle() const {
  std::vector<size_t> shortest;
  for (const size_t node : AnyCycle()) {
    if (node >= calls_) continue;
    std::vector<size_t> cycle = ShortestCycleThrough(node);
    if (shortest.empty() || cycle.size() < shortest.size()) shortest = std::move(cycle);
  }
  return shortest;
}

std::vector<size_t> Precedence::AnyCycle() const {
  std::vector<size_t> followed(later_.size());
  std::vector<bool> on_path(later_.size());
  // The first moment precedes every node.
  for (std::vector<size_t> path{calls_}; !path.empty();) {
    const size_t node = path.back();
    on_path[node] = followed[node] < later_[node].size();
    if (!on_path[node]) {
      path.pop_back();
      continue;
    }
    const size_t next = later_[node][followed[node]++];
    if (on_path[next]) return {std::ranges::find(path, next), path.end()};
    path.push_back(next);
  }
  return {};
}

// Searches breadth first. Moments add nothing to the length.
std::vector<size_t> Precedence::ShortestCycleThrough(size_t call) const {
  std::vector<size_t> reached_from(later_.size(), SIZE_MAX);
  for (std::deque<size_t> queue{call}; reached_from[call] == SIZE_MAX;) {
    const size_t node = queue.front();
    queue.pop_front();
    for (const size_t next : later_[node]) {
      if (reached_from[next] != SIZE_MAX) continue;
      reached_from[next] = node;
      next < calls_ ? queue.push_back(next) : queue.push_front(next);
    }
  }
  std::vector<size_t> cycle{call};
  for (size_t node = reached_from[call]; node != call; node = reached_from[node]) {
    if (node < calls_) cycle.push_back(node);
  }
  std::ranges::reverse(cycle);
  std::rotate(cycle.begin(), std::ranges::min_element(cycle), cycle.end());
  return cycle;
}

}  // namespace kdb::order

#include "pkg/testing/sim/excuses/spare_time.h"

#include <algorithm>

namespace kdb::sim {

void SpareTime::NoteService(Time from, Time until) {
  from = std::max(from, backlog_until_);
  if (from < until) spans_.push_back({from, until});
}

void SpareTime::NoteBacklog(Time from, Time until) {
  while (!spans_.empty() && spans_.back().until > from) spans_.pop_back();
  backlog_until_ = std::max(backlog_until_, until);
}

SpareTime::Time SpareTime::Since(Time began) const {
  Time sum{0};
  for (auto span = spans_.rbegin(); span != spans_.rend() && span->until > began; ++span) {
    sum += span->until - std::max(span->from, began);
  }
  return sum;
}

}  // namespace kdb::sim

// Adds up the time in which the cluster served and no command waited behind a full batch.
#pragma once

#include <vector>

#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

// Not thread-safe.
class SpareTime {
 public:
  using Time = testing::SimLoop::Duration;

  // The cluster has served in this span, which follows all earlier ones.
  void NoteService(Time from, Time until);
  // Commands wait for a batch in this span. It takes back the service that it overlaps.
  void NoteBacklog(Time from, Time until);

  bool HadBacklogSince(Time began) const { return backlog_until_ > began; }
  Time Since(Time began) const;

 private:
  struct Span {
    Time from;
    Time until;
  };

  std::vector<Span> spans_;
  Time backlog_until_{0};
};

}  // namespace kdb::sim

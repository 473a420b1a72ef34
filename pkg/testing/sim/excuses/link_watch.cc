#include "pkg/testing/sim/excuses/link_watch.h"

#include <algorithm>
#include <chrono>

#include "pkg/wire/batch.h"

namespace kdb::sim {
namespace {

// A batch that follows an answer within this time was waiting for it.
constexpr std::chrono::milliseconds kAtOnce{1};
// A proxy leaves a leader that is silent for longer. That is an outage, not a backlog.
constexpr std::chrono::seconds kSlowestAnswer{1};
// Refused ops rest for up to 20 ms before they join the backlog again.
constexpr std::chrono::milliseconds kBacklogPause{50};
// With quicker answers, even entries of one op carry the load, so a timeout means unfair turns.
constexpr std::chrono::milliseconds kSlowRoundTrip{50};

}  // namespace

void LinkWatch::NoteSent(uint64_t gid, Direction direction, std::string_view batch) {
  const Troubles::Time now = world_.loop.Now();
  Group& group = groups_[gid];
  Batch& last = group.last[direction];
  if (last.full && now - group.answered_at <= kAtOnce) {
    world_.troubles.spare.NoteBacklog(std::max(last.sent_at, now - kSlowestAnswer),
                                      now + kBacklogPause);
  }
  const size_t ops = wire::DecodeBatch(batch).value().ops.size();
  last = {.sent_at = now, .full = ops >= world_.scenario.router.max_batch_ops};
}

// A group defers the ops that do not fit into the log entry. A deferral before any reply may have
// another cause.
void LinkWatch::NoteWriteReply(uint64_t gid, std::string_view reply) {
  Batch& last = groups_[gid].last[kWrites];
  if (world_.loop.Now() - last.sent_at < kSlowRoundTrip) return;
  const wire::BatchReply decoded = wire::DecodeBatchReply(reply).value();
  bool has_run = false;
  for (const wire::Result& result : decoded.results) {
    last.full |= has_run && result.code == wire::ResultCode::kDeferred;
    has_run |= wire::IsReply(result.code);
  }
}

}  // namespace kdb::sim

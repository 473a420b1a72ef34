// Accounts for each op from its start to its end: its number, deadline, load and answer.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "pkg/base/random.h"
#include "pkg/obs/latency_buffer.h"
#include "pkg/routing/ops/deadline_list.h"
#include "pkg/routing/ops/op_places.h"
#include "pkg/routing/router_metrics.h"
#include "pkg/routing/router_options.h"

namespace kdb::routing {

// A pipeline is long from this many unanswered ops on.
inline constexpr uint32_t kLongPipelineOps = 32;

// Not thread-safe.
class LiveOps {
 public:
  // All outlive it.
  struct Parts {
    const RouterOptions& options;
    const Clock& clock;
    Random& random;
    RouterMetrics& metrics;
    Wakeups& wakeups;
    OpPlaces& places;
  };

  // `expire` gets each op that has no answer at its deadline, and must answer it.
  LiveOps(const Parts& parts, absl::AnyInvocable<void(ShardOp&)> expire);
  ~LiveOps() { Publish(); }
  LiveOps(const LiveOps&) = delete;
  LiveOps& operator=(const LiveOps&) = delete;

  void Add(ShardOp& op);
  // The next op that is added has spent this much of its deadline in a line.
  void SetWaited(Clock::Duration waited) { waited_ = waited; }
  // A part times out right before `whole` would, which has no answer yet.
  void AddPart(ShardOp& part, ShardOp& whole);
  void RenewDeadline(ShardOp& op);
  // A long pipeline may take a commit for each op, and so outlast any deadline. So while its op
  // waits for an earlier one, the deadline counts from the last reply to the client's oldest op.
  // Returns whether the deadline has moved.
  bool ExtendDeadline(ShardOp& op);

  // Only an op's first answer counts. The client's callback may submit commands.
  void Answer(ShardOp& op, Reply reply);
  // Ends an op, with or without an answer.
  void Finish(OpPtr op, Reply reply);
  void Drop(OpPtr op);

  // `ended` gets each read that may have claimed lent slots.
  void SetClaimsEnded(absl::AnyInvocable<void(const ShardOp&)> ended) {
    claims_ended_ = std::move(ended);
  }
  // The memory of the ops without an answer.
  size_t bytes() const { return bytes_; }
  bool idle() const { return ops_ == 0; }

 private:
  void Load(ShardOp& op);
  // Its client waits for it no more: it is not due, and no reason to stop reading.
  void Unload(ShardOp& op);
  void ArmDeadline();
  void ArmPublish();
  void Publish();

  const Parts parts_;
  absl::AnyInvocable<void(ShardOp&)> expire_;
  absl::AnyInvocable<void(const ShardOp&)> claims_ended_;
  DeadlineList deadlines_;
  uint64_t last_number_ = 0;
  size_t ops_ = 0;
  size_t bytes_ = 0;
  Clock::Duration waited_{};
  Clock::Duration armed_for_ = Clock::Duration::max();  // the deadline that a timer waits for

  obs::LatencyBuffer queue_latency_;
  obs::LatencyBuffer network_latency_;
  bool publish_armed_ = false;
  size_t published_ops_ = 0;
  size_t published_bytes_ = 0;
  size_t published_parked_ = 0;
};

}  // namespace kdb::routing

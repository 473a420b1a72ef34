// Ops that were not answered in time.
#include <utility>

#include "pkg/routing/router.h"

namespace kdb::routing {

void Router::ArmDeadline() {
  if (deadline_armed_ || deadlines_.empty()) return;
  deadline_armed_ = true;
  executor_.PostAfter(deadlines_.oldest()->deadline - clock_.Monotonic(), [self = self_] {
    if (*self != nullptr) (*self)->ExpireOps();
  });
}

void Router::ExpireOps() {
  deadline_armed_ = false;
  Clock::Duration now = clock_.Monotonic();
  while (!deadlines_.empty() && deadlines_.oldest()->deadline <= now) {
    ShardOp& op = *deadlines_.oldest();
    AnswerTimeout(op);
    Uncount(op);  // it is never sent to another group, so nothing can overtake it there
    SweepBeside(op);
  }
  ArmDeadline();
}

void Router::AnswerTimeout(ShardOp& op) {
  if (op.probe) return Answer(op, PartEnd::kTimeout, {});
  std::string where = Whereabouts(op, op.gid);
  bool unknown = op.writes() && (op.in_doubt || (op.batch != nullptr && op.batch->doubts > 0));
  if (unknown) {
    metrics_.unknowns.Increment();
    Answer(op, PartEnd::kUnknown, UnansweredText(where, options_.deadline));
  } else {
    AnswerNotExecuted(op, TimeoutText(AwaitedBy(op), where, options_.deadline));
  }
  op.args.Clear();
  op.transaction = nullptr;
}

// What the group says of an op is definite, whatever became of earlier sends.
void Router::AnswerLate(ShardOp& op, uint64_t gid) {
  if (op.answered) return;
  AnswerNotExecuted(op, LateText(Whereabouts(op, gid), gid, options_.deadline));
}

void Router::AnswerNotExecuted(ShardOp& op, std::string text) {
  if (op.partly_executed()) {
    metrics_.unknowns.Increment();
    return Answer(op, PartEnd::kUnknown, PartlyText(text));
  }
  metrics_.timeouts.Increment();
  Answer(op, PartEnd::kTimeout, std::move(text));
}

Awaited Router::AwaitedBy(const ShardOp& op) const {
  if (op.state != OpState::kParked) {
    if (!groups_.at(op.gid).session->has_leader()) return Awaited::kLeader;
    if (op.met_copy) return Awaited::kCopy;
    return op.state == OpState::kTurn ? Awaited::kTurn : Awaited::kAnswer;
  }
  if (table_ == nullptr) return Awaited::kCatalog;
  if (op.in_round) return Awaited::kRound;
  if (op.slots.empty()) return Awaited::kAnyOwner;
  for (shard::Slot slot : op.slots) {
    if (routes_[slot].owner.gid == 0) return Awaited::kOwner;
    if (routes_[slot].draining != 0) return Awaited::kFormerOwner;
  }
  if (op.met_copy) return Awaited::kCopy;
  if (op.met_loan) return Awaited::kLoan;
  const bool follows =
      op.client != nullptr && (op.client->first_parked_barrier < op.number ||
                               op.client->borrower_waits || op.client->HasGuardBefore(op, 0));
  return follows ? Awaited::kTurn : Awaited::kTransfer;
}

// Whoever holds the op may come across it only when the trouble is over. Queues are more or less in
// the order of deadlines: it is enough to look at their fronts, and the last op to expire leaves
// none behind.
void Router::SweepBeside(const ShardOp& op) {
  switch (op.state) {
    case OpState::kParked:
      return SweepParked(op);
    case OpState::kTurn:
      return Pump(op.client, op.gid);
    case OpState::kLogged:
    case OpState::kReading:
      return GroupOf(op.gid).session->DropUnwanted();
  }
}

}  // namespace kdb::routing

// Leader leases (6.4.1): reads without a round, at the price of an assumption about clocks.
//
// A leader stamps its heartbeats with its own time. A follower that answers one promises to give no
// vote, not even to itself, for a span that it states in the answer. The leader counts that span
// from the stamp, less a margin. While a quorum is bound, nobody else can be elected.
//
// Times of different members are never compared, so only the rates of their clocks matter. The
// margin covers clocks that run up to 25 % faster than the leader's.
#pragma once

#include <utility>

#include "pkg/raft/types.h"

namespace kdb::raft {

// The promises that this node has made. Not thread-safe.
class Promises {
 public:
  // The node may have made a promise before its start, which ends by `unknown_until`.
  explicit Promises(Micros unknown_until);

  void Make(const Message& heartbeat, Micros until);
  bool Bind(Micros now) const { return now < until_ || MayBeUnknown(now); }
  // Whether the promises forbid a vote even in a transfer. The leader of `term` has given up those
  // that it asked for until `stamp`, and earlier leaders have none that they can use.
  bool BindInTransfer(Micros now, Term term, Micros stamp) const;
  bool MayBeUnknown(Micros now) const { return now < unknown_until_; }

 private:
  const Micros unknown_until_;
  Micros until_ = 0;
  std::pair<Term, Micros> newest_ = {};  // term and stamp of the last heartbeat that got a promise
};

}  // namespace kdb::raft

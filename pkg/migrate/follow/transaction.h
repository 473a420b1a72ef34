// One try to change some lanes of the target together with their marks.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "pkg/migrate/follow/mark.h"
#include "pkg/migrate/follow/peer.h"
#include "pkg/migrate/follow/write.h"

namespace kdb::migrate::follow {

// By lane. A mark is empty if its key does not exist.
using Marks = std::array<std::optional<Mark>, kLanes>;

// Whether a full database or disk has refused a transaction.
bool IsFull(const absl::Status& status);

// Call the methods in their order, until one fails. Sending and reading are separate, so that
// transactions on several connections overlap. Not thread-safe.
class Transaction {
 public:
  // The marks are in the peer's own database, which is selected before and after.
  Transaction(Peer& peer, Lanes lanes) : peer_(peer), lanes_(lanes) {}

  const Lanes& lanes() const { return lanes_; }

  absl::Status SendWatch();
  // Fills in the marks of its lanes.
  absl::Status ReadMarks(Marks& marks);
  // The target executes all of it if no mark has changed since ReadMarks, and else nothing. The
  // writes must live until ReadOutcome has returned.
  absl::Status SendCommit(std::span<const Write* const> writes, const Marks& marks);
  // UNAVAILABLE: only the marks can tell whether it was executed.
  // OUT_OF_RANGE (at a limit) or FAILED_PRECONDITION: nothing was executed.
  // DATA_LOSS: it was executed, but a write in it failed.
  absl::Status ReadOutcome();
  // Whether writes may have been executed whose replies were not read.
  bool is_in_doubt() const { return is_in_doubt_; }
  // Whether ReadOutcome got a reply to EXEC, which may be an error.
  bool is_answered() const { return is_answered_; }

 private:
  std::string Refusal(size_t command, const Answer& error) const;

  Peer& peer_;
  const Lanes lanes_;
  bool is_in_doubt_ = false;
  bool is_answered_ = false;
  std::vector<const Write*> queued_;  // for each command; null for SELECT and the marks
};

}  // namespace kdb::migrate::follow

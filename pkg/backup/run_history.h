// Tells from a home's log which runs have committed. The log has no answers, but later ops show it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "pkg/backup/loan_events.h"

namespace kdb::backup {

// Not thread-safe.
class RunHistory {
 public:
  enum class Verdict : uint8_t {
    kNoCommit,   // also for an event that is no run
    kCommitted,  // the last run of an attempt that has committed, or that had no lenders
    kUnknown,    // the last run of an attempt, near the end of the log
    kEarlier,    // a later run of this attempt has had its verdict
  };

  // Takes the events of one log, the newest first, with the stamps of their entries.
  Verdict Judge(const LoanEvent& event, int64_t stamp_ms);
  // Takes the stamp of each entry before its events.
  void Reach(int64_t stamp_ms);

 private:
  enum class Attempt : uint8_t { kForgotten, kAborted, kJudged };

  std::map<wire::LoanId, Attempt> attempts_;
  std::optional<int64_t> newest_ms_;
};

}  // namespace kdb::backup

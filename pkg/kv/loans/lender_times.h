// Relates the log times of a run's lenders to that of its home.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/kv/loans/borrowed_reader.h"
#include "pkg/kv/time_crossing.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// A lender whose log time is near the home's shares it: the run lifts both to the later one. Any
// other is *apart*. Its records are converted on their way in and out, and the run sees them as of
// the lend. So no time is lifted, and a wrong one cannot spread. Not thread-safe.
class LenderTimes {
 public:
  enum class Fit : uint8_t { kShared, kApart, kSkewed };

  // These are the home's, before the run. The attempt began at most `patience_ms` ago.
  LenderTimes(int64_t now_ms, exec::LogCalendar calendar, int64_t patience_ms)
      : now_ms_(now_ms), calendar_(calendar), patience_ms_(patience_ms) {}

  // Takes the answers to lends, each lender's in their order.
  Fit AddLend(const wire::Parcel& parcel);
  // The last lend has brought this hold on expiry.
  void AddHold(const exec::ExpiryHold& hold) { lends_.back().hold = hold; }

  // Call it once, after all lends. The run's ops see the time `at_ms`, and the home has `hold`.
  // Gives `reader` the converted records of the parcels, which are sound and outlive this object.
  void Join(int64_t at_ms, const exec::ExpiryHold& hold, std::span<const std::string_view> parcels,
            BorrowedReader& reader);

  // The functions below follow Join.

  // Returns the hold of each lend, in the home's log time.
  std::vector<exec::ExpiryHold> Holds() const;
  // Whether the lender can store the change.
  bool Takes(uint64_t lender, const wire::Change& change) const;
  // Adds a change of the run to the lender's outcome.
  void AddChange(uint64_t lender, const wire::Change& change, wire::ChangesBuilder& outcome) const;
  // Returns the log time for the lender's outcome, where the home's is `now_ms`.
  int64_t TimeOfOutcome(uint64_t lender, int64_t now_ms) const;

 private:
  struct Lend {
    uint64_t lender = 0;
    exec::ExpiryHold hold = {};
  };
  struct LenderClock {
    int64_t log_time_ms = 0;                    // of its last lend
    std::optional<exec::LogCalendar> calendar;  // nullopt: it may be below kClockLevel
    bool apart = false;
    TimeCrossing inward;
  };

  TimeCrossing CrossingOf(uint64_t gid, int64_t at_ms, const exec::ExpiryHold& home_hold) const;

  const int64_t now_ms_;
  const exec::LogCalendar calendar_;
  const int64_t patience_ms_;
  std::vector<Lend> lends_;
  std::map<uint64_t, LenderClock> lenders_;
  absl::flat_hash_map<std::string_view, std::string_view> heads_;  // as the lenders have them
  std::deque<std::string> converted_;                              // the reader points into these
};

}  // namespace kdb::kv

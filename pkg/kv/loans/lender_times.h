// Relates the log times of a run's lenders to that of its home.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/exec/keyspace/group_times.h"
#include "pkg/kv/loans/borrowed_reader.h"
#include "pkg/kv/time_crossing.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// A lender whose log time is near the home's shares it: its records keep their bytes, and the ops
// see the latest of those times. Any other is *apart*. Its records are converted on their way in
// and out, and the run sees them as of the lend.
//
// Below kOwnTimeLevel, the run lifts the times that it shares to the latest one. From that level
// on, each group keeps its time, and its keys expire by it. Not thread-safe.
class LenderTimes final : public exec::GroupTimes {
 public:
  // `home` is the entry's environment, and `now_ms` the home's log time. `run` outlives this
  // object.
  LenderTimes(int64_t now_ms, const exec::Environment& home, const wire::Run& run);

  // Takes the answers to lends, each lender's in their order. False: its time is too far off.
  bool AddLend(const wire::Parcel& parcel);
  // The last lend has brought this hold on expiry.
  void AddHold(const exec::ExpiryHold& hold) { lends_.back().hold = hold; }

  // The functions below follow all lends.

  // Whether each group keeps its own time.
  bool keeps_times() const { return keeps_times_; }
  // The latest of the times that the home shares, and the same without the home's.
  int64_t latest_ms() const { return std::max(now_ms_, last_lend_ms_); }
  int64_t last_lend_ms() const { return last_lend_ms_; }
  // The home's log time after the run. Deadlines count in it.
  int64_t home_ms() const { return keeps_times_ ? now_ms_ : latest_ms(); }

  // Call it once. The run's ops see the time `at_ms`. Gives `reader` the converted records of the
  // run's parcels, which are sound.
  void Join(int64_t at_ms, BorrowedReader& reader);

  // The functions below follow Join.

  int64_t TimeOf(shard::Slot slot) const override;
  std::optional<int64_t> MostLeadMs(shard::Slot from, shard::Slot to) const override;
  // Returns the hold for ops at `now_ms`. They see no key that one of the groups would hide.
  exec::ExpiryHold SharedHoldAt(int64_t now_ms) const;
  // Whether an op at `now_ms` has hidden a time that the hold of one of the groups keeps.
  bool HidesHeldKey(int64_t newest_hidden_ms, int64_t now_ms) const;
  // Whether the lender can store the change.
  bool Takes(uint64_t lender, const wire::Change& change) const;
  // Adds a change of the run to the lender's outcome.
  void AddChange(uint64_t lender, const wire::Change& change, wire::ChangesBuilder& outcome) const;
  // Returns the log time for the lender's outcome.
  int64_t TimeOfOutcome(uint64_t lender) const;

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

  TimeCrossing CrossingOf(uint64_t gid) const;
  void ConvertParcels(BorrowedReader& reader);
  void CollectHolds();

  const int64_t now_ms_;
  const exec::LogCalendar calendar_;
  const exec::ExpiryHold hold_;
  const wire::Run& run_;
  const bool keeps_times_;
  int64_t last_lend_ms_ = 0;
  int64_t at_ms_ = 0;
  std::vector<Lend> lends_;
  std::map<uint64_t, LenderClock> lenders_;
  std::array<const LenderClock*, shard::kSlots> lender_of_ = {};  // null for the home's slots
  // Of each lend and of the home, in the home's log time. They differ only while a change of them
  // is under way, or after it has failed.
  std::vector<exec::ExpiryHold> holds_;
  absl::flat_hash_map<std::string_view, std::string_view> heads_;  // as the lenders have them
  std::deque<std::string> converted_;                              // the reader points into these
};

}  // namespace kdb::kv

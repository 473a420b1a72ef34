#include "pkg/kv/loans/lender_times.h"

#include <algorithm>

#include "pkg/base/apply_levels.h"
#include "pkg/base/mutant.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"

namespace kdb::kv {
namespace {

// This limits the skew of log times that a run lifts, so that one wrong clock does not spread. It
// also applies if the calendars differ.
constexpr int64_t kMaxSharedSkewMs = 1000;

// The lender answered during the attempt, so at most `patience_ms` ago.
bool IsWithin(int64_t ahead_ms, int64_t skew_ms, int64_t patience_ms) {
  return ahead_ms <= skew_ms && (ahead_ms >= -skew_ms || -ahead_ms - skew_ms <= patience_ms);
}

}  // namespace

LenderTimes::LenderTimes(int64_t now_ms, const exec::Environment& home, const wire::Run& run)
    : now_ms_(now_ms),
      calendar_(home.calendar),
      hold_(home.hold),
      run_(run),
      keeps_times_(home.level >= kOwnTimeLevel) {}

bool LenderTimes::AddLend(const wire::Parcel& parcel) {
  lends_.push_back({.lender = parcel.lender});
  LenderClock& lender = lenders_[parcel.lender];
  lender.log_time_ms = std::max(lender.log_time_ms, parcel.log_time_ms);
  if (parcel.right_from_ms) lender.calendar = exec::LogCalendar::RightFrom(*parcel.right_from_ms);
  for (const wire::SlotTotals& totals : parcel.slots) {
    if (totals.slot < shard::kSlots) lender_of_[totals.slot] = &lender;
  }
  // If the calendars differ, what looks like a late answer may be the home's lead.
  const int64_t late_ms = lender.calendar.value_or(calendar_) == calendar_ ? run_.patience_ms : 0;
  const bool same_calendar = keeps_times_ && lender.calendar == calendar_;
  if (IsWithin(parcel.log_time_ms - now_ms_, same_calendar ? kMaxWallSkewMs : kMaxSharedSkewMs,
               late_ms)) {
    last_lend_ms_ = std::max(last_lend_ms_, parcel.log_time_ms);
    return true;
  }
  if (!lender.calendar) return false;
  const int64_t ahead_ms =
      -exec::TimeMap::Joining(*lender.calendar, parcel.log_time_ms, calendar_, now_ms_).offset_ms();
  if (!IsWithin(ahead_ms, kMaxWallSkewMs, run_.patience_ms)) return false;
  lender.apart = true;
  return true;
}

// Both groups must hide the same keys. Usually those are the keys that are due.
TimeCrossing LenderTimes::CrossingOf(uint64_t gid) const {
  const LenderClock& lender = lenders_.at(gid);
  const exec::LogCalendar calendar = lender.calendar.value();
  const auto last = std::ranges::find(lends_.rbegin(), lends_.rend(), gid, &Lend::lender);
  const int64_t since_ms = HeldSince(last->hold, lender.log_time_ms);
  const int64_t home_since_ms = HeldSince(hold_, at_ms_);
  const auto by_holds = exec::TimeMap::Joining(calendar, since_ms, calendar_, home_since_ms);
  if (since_ms != 0 && home_since_ms != 0 && IsWithin(by_holds.offset_ms(), kMaxWallSkewMs, 0)) {
    return {by_holds, since_ms};
  }
  return {exec::TimeMap::Joining(calendar, lender.log_time_ms, calendar_, at_ms_),
          lender.log_time_ms};
}

void LenderTimes::Join(int64_t at_ms, BorrowedReader& reader) {
  at_ms_ = at_ms;
  bool any_apart = false;
  for (auto& [gid, lender] : lenders_) {
    if (lender.apart) lender.inward = CrossingOf(gid);
    any_apart |= lender.apart;
  }
  if (any_apart) ConvertParcels(reader);
  CollectHolds();
}

void LenderTimes::ConvertParcels(BorrowedReader& reader) {
  for (const std::string_view bytes : run_.parcels) {
    const wire::Parcel parcel = wire::DecodeLoanMessage<wire::Parcel>(bytes).value();
    const auto lender = lenders_.find(parcel.lender);
    if (lender == lenders_.end() || !lender->second.apart) continue;
    const std::vector<wire::Change> records = wire::DecodeChanges(parcel.records).value();
    for (const auto& [kind, key, value] : records) {
      if (kind != wire::Change::Kind::kPut || key == exec::HoldKey()) continue;
      const exec::RecordKind of_record = exec::KindOfRecord(key);
      if (of_record != exec::RecordKind::kHead && of_record != exec::RecordKind::kCopies) continue;
      if (of_record == exec::RecordKind::kHead) heads_[key] = value;
      converted_.push_back(lender->second.inward.Convert(key, value));
      reader.Add({.key = key, .value = converted_.back()});
    }
    if (!parcel.listing) continue;
    const std::vector<wire::Change> stubs = wire::DecodeChanges(parcel.listing->stubs).value();
    for (const auto& [kind, key, value] : stubs) {
      heads_.try_emplace(key, value);
      converted_.push_back(lender->second.inward.Convert(key, value));
      reader.AddStub({.key = key, .value = converted_.back()});
    }
  }
}

// A hold ends by its group's own time, unless the run lifts that time.
void LenderTimes::CollectHolds() {
  auto add = [this](exec::ExpiryHold hold, bool is_lifted, bool holds) {
    if (!is_lifted) hold.end_ms = holds ? INT64_MAX : 0;
    holds_.push_back(hold);
  };
  for (const Lend& lend : lends_) {
    const LenderClock& lender = lenders_.at(lend.lender);
    add(lender.apart ? lender.inward.Convert(lend.hold) : lend.hold, !lender.apart && !keeps_times_,
        lend.hold.Holds(lender.log_time_ms));
  }
  add(hold_, !keeps_times_, hold_.Holds(std::min(now_ms_, at_ms_)));
}

int64_t LenderTimes::TimeOf(shard::Slot slot) const {
  const LenderClock* lender = lender_of_[slot];
  if (KDB_MUTANT(run_hides_by_latest_time)) return at_ms_;
  if (lender == nullptr) return std::min(now_ms_, at_ms_);
  return lender->apart ? at_ms_ : lender->log_time_ms;
}

// A lend was stamped while the home's time was between the attempt's beginning and now.
std::optional<int64_t> LenderTimes::MostLeadMs(shard::Slot from, shard::Slot to) const {
  const LenderClock* sender = lender_of_[from];
  const LenderClock* receiver = lender_of_[to];
  if (sender == receiver) return std::nullopt;
  auto lent_ms = [](const LenderClock& lender) {
    return lender.inward.map.ApplyToEdge(lender.log_time_ms);
  };
  const int64_t begun_ms =
      std::max<int64_t>(0, std::min({run_.id.deadline_ms - run_.patience_ms, now_ms_, at_ms_}));
  const int64_t ahead_ms = receiver == nullptr ? 0 : lent_ms(*receiver) - begun_ms;
  const int64_t behind_ms = sender == nullptr ? 0 : now_ms_ - lent_ms(*sender);
  const int64_t lead_ms = std::min(ahead_ms, INT64_MAX / 2) + std::min(behind_ms, INT64_MAX / 2);
  return KDB_MUTANT(run_pads_nothing) ? 0 : std::max<int64_t>(0, lead_ms);
}

// No hidden key may come back.
exec::ExpiryHold LenderTimes::SharedHoldAt(int64_t now_ms) const {
  exec::ExpiryHold shared = holds_.back();
  for (const exec::ExpiryHold& hold : holds_) {
    if (!hold.Holds(now_ms)) return {};
    shared.start_ms = std::max(shared.start_ms, hold.start_ms);
  }
  return shared;
}

bool LenderTimes::HidesHeldKey(int64_t newest_hidden_ms, int64_t now_ms) const {
  return std::ranges::any_of(holds_, [&](const exec::ExpiryHold& hold) {
    return newest_hidden_ms > hold.ExpiredUntil(now_ms);
  });
}

// A run sets no limit, so a record with one has come from that lender.
bool LenderTimes::Takes(uint64_t lender, const wire::Change& change) const {
  return lenders_.at(lender).calendar.has_value() || !NeedsClockLevel(change) ||
         exec::IsLimitRecord(change.key, change.value);
}

void LenderTimes::AddChange(uint64_t lender, const wire::Change& change,
                            wire::ChangesBuilder& outcome) const {
  const LenderClock& clock = lenders_.at(lender);
  if (!clock.apart) return outcome.Add(change);
  const auto head = heads_.find(change.key);
  clock.inward.Back().Convert(change,
                              head == heads_.end() ? std::nullopt : std::optional(head->second),
                              [&outcome](const wire::Change& each) { outcome.Add(each); });
}

int64_t LenderTimes::TimeOfOutcome(uint64_t lender) const {
  const LenderClock& clock = lenders_.at(lender);
  const bool lifts = !keeps_times_ || KDB_MUTANT(return_lifts_log_time);
  return lifts && !clock.apart ? latest_ms() : clock.log_time_ms;
}

}  // namespace kdb::kv

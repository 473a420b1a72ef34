#include "pkg/kv/loans/lender_times.h"

#include <algorithm>

#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"

namespace kdb::kv {
namespace {

// A run lifts the log times that it shares, so one wrong clock must not spread.
constexpr int64_t kMaxSharedSkewMs = 1000;

// The lender answered during the attempt, so at most `patience_ms` ago.
bool IsWithin(int64_t ahead_ms, int64_t skew_ms, int64_t patience_ms) {
  return ahead_ms <= skew_ms && (ahead_ms >= -skew_ms || -ahead_ms - skew_ms <= patience_ms);
}

}  // namespace

LenderTimes::Fit LenderTimes::AddLend(const wire::Parcel& parcel) {
  lends_.push_back({.lender = parcel.lender});
  LenderClock& lender = lenders_[parcel.lender];
  lender.log_time_ms = std::max(lender.log_time_ms, parcel.log_time_ms);
  if (parcel.right_from_ms) lender.calendar = exec::LogCalendar::RightFrom(*parcel.right_from_ms);
  // If the calendars differ, what looks like a late answer may be the home's lead.
  const int64_t late_ms = lender.calendar.value_or(calendar_) == calendar_ ? patience_ms_ : 0;
  if (IsWithin(parcel.log_time_ms - now_ms_, kMaxSharedSkewMs, late_ms)) return Fit::kShared;
  if (!lender.calendar) return Fit::kSkewed;
  const int64_t ahead_ms =
      -exec::TimeMap::Joining(*lender.calendar, parcel.log_time_ms, calendar_, now_ms_).offset_ms();
  if (!IsWithin(ahead_ms, kMaxWallSkewMs, patience_ms_)) return Fit::kSkewed;
  lender.apart = true;
  return Fit::kApart;
}

// Both groups must hide the same keys. Usually those are the keys that are due.
TimeCrossing LenderTimes::CrossingOf(uint64_t gid, int64_t at_ms,
                                     const exec::ExpiryHold& home_hold) const {
  const LenderClock& lender = lenders_.at(gid);
  const exec::LogCalendar calendar = lender.calendar.value();
  const auto last = std::ranges::find(lends_.rbegin(), lends_.rend(), gid, &Lend::lender);
  const int64_t since_ms = HeldSince(last->hold, lender.log_time_ms);
  const int64_t home_since_ms = HeldSince(home_hold, at_ms);
  const auto by_holds = exec::TimeMap::Joining(calendar, since_ms, calendar_, home_since_ms);
  if (since_ms != 0 && home_since_ms != 0 && IsWithin(by_holds.offset_ms(), kMaxWallSkewMs, 0)) {
    return {by_holds, since_ms};
  }
  return {exec::TimeMap::Joining(calendar, lender.log_time_ms, calendar_, at_ms),
          lender.log_time_ms};
}

void LenderTimes::Join(int64_t at_ms, const exec::ExpiryHold& hold,
                       std::span<const std::string_view> parcels, BorrowedReader& reader) {
  bool any_apart = false;
  for (auto& [gid, lender] : lenders_) {
    if (lender.apart) lender.inward = CrossingOf(gid, at_ms, hold);
    any_apart |= lender.apart;
  }
  if (!any_apart) return;
  for (const std::string_view bytes : parcels) {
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

// No time passes for a lender that is apart, so its hold does not end during the run.
std::vector<exec::ExpiryHold> LenderTimes::Holds() const {
  std::vector<exec::ExpiryHold> holds;
  for (const Lend& lend : lends_) {
    const LenderClock& lender = lenders_.at(lend.lender);
    exec::ExpiryHold& hold = holds.emplace_back(lend.hold);
    if (!lender.apart) continue;
    hold = lender.inward.Convert(lend.hold);
    hold.end_ms = lend.hold.Holds(lender.log_time_ms) ? INT64_MAX : 0;
  }
  return holds;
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

int64_t LenderTimes::TimeOfOutcome(uint64_t lender, int64_t now_ms) const {
  const LenderClock& clock = lenders_.at(lender);
  return clock.apart ? clock.log_time_ms : now_ms;
}

}  // namespace kdb::kv

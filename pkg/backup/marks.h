// These pure functions compare marks, and find the group that supplies each slot.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/log_calendar.h"
#include "pkg/shard/rebalance.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// nullptr: the mark does not have this group.
const backuppb::GroupMark* FindMark(const backuppb::Mark& mark, uint64_t gid);
// Returns 0 for a group that the mark does not have.
uint64_t IndexOf(const backuppb::Mark& mark, uint64_t gid);
bool IsStale(const backuppb::Mark& mark);
// Compares the indexes as well as the times, because the clocks of two machines differ.
bool Precedes(const backuppb::Mark& base, const backuppb::Mark& mark);
// Returns `mark`, in which a stale group has its place in `base` if that is later. A backup can
// have entries that the archive never got.
backuppb::Mark WithStaleGroupsOf(const backuppb::Mark& base, const backuppb::Mark& mark);
// Whether no log leads from `earlier` to `later`: the group went back in time between them.
bool WentBack(const backuppb::GroupMark& earlier, const backuppb::GroupMark& later);
// Servers of release 0.3.0 put no term, rev, digest or log time into a mark.
inline bool HasFingerprint(const backuppb::GroupMark& mark) { return mark.term() != 0; }
// False for a mark of servers of release 0.3.0.
bool IsDated(const backuppb::Mark& mark);
// Without log times there is no cut between marks. A time then gets a mark that is at most so old.
inline constexpr int64_t kOldMarkReachMs = 2000;
// Returns the time after which no write of the mark was sent.
int64_t EndOf(const backuppb::Mark& mark);
// Relates the group's log time to the mark's time. A lead that the mark cannot prove counts as
// none, so keys expire early only by as much as the mark's time is behind: at most 1.25 s.
exec::LogCalendar CalendarAt(const backuppb::Mark& mark, uint64_t gid);

// Returns the group whose state supplies each slot, or 0 if no group ever had it. The highest epoch
// wins, and at equal epochs a held slot beats a moved one.
// ABORTED: a slot was between two groups when they answered, or with a group that did not.
absl::StatusOr<shard::SlotGroups> SuppliersOf(const backuppb::Mark& mark);
// Checks the same, and that each slot of the catalog has a supplier.
absl::Status CheckSupplies(const backuppb::Mark& mark, const catalog::Catalog& catalog);
// Whether the group has the records of any slot there, if only in a decision.
bool HasSlots(const backuppb::GroupMark& mark);

// Whether no group has lent, decided, returned or forgotten anything between the marks. A group
// that `earlier` lacks had taken no such step.
bool HasSameLoanSteps(const backuppb::Mark& earlier, const backuppb::Mark& later);
// Whether `home` has decisions, and `lender` has an open loan to it.
bool MayDecideFor(const backuppb::GroupMark& home, const backuppb::GroupMark& lender);
// Whether a restore of `mark` needs the group: it supplies a slot, or may decide for a lender.
bool IsReplayed(const backuppb::GroupMark& group, const backuppb::Mark& mark,
                const shard::SlotGroups& suppliers);

}  // namespace kdb::backup

#include "pkg/backup/recent_log.h"

#include <algorithm>
#include <optional>

#include "pkg/backup/marks.h"
#include "pkg/backup/requests.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// Returns the last object that begins by `time_ms`, if all later ones continue its chain.
std::optional<MarkSpan> StartOfSteadyMarks(const std::vector<MarkSpan>& spans, int64_t time_ms) {
  for (auto span = spans.rbegin(); span != spans.rend(); ++span) {
    if (span->untimed || span->chain_ms != spans.back().chain_ms) break;
    if (span->first_ms <= time_ms) return *span;
  }
  return std::nullopt;
}

// Returns no marks if the object is damaged or pruned.
absl::StatusOr<backuppb::Marks> ReadMarksIfWhole(Repository& repository, const MarkSpan& span) {
  backuppb::Marks marks;
  const absl::Status read = repository.Read(Repository::NameOf(span), &marks);
  if (absl::IsDataLoss(read) || absl::IsNotFound(read)) return backuppb::Marks();
  KDB_RETURN_IF_ERROR(read);
  return marks;
}

// Each move raises an epoch. So if the claims are equal, no other group had a slot in between.
bool HasOnlyGrown(const backuppb::GroupMark& earlier, const backuppb::GroupMark& later) {
  const auto encoded = [](const backuppb::SlotClaim& claim) { return claim.SerializeAsString(); };
  return earlier.gid() == later.gid() && HasFingerprint(earlier) && !WentBack(earlier, later) &&
         std::ranges::equal(earlier.claims(), later.claims(), {}, encoded, encoded);
}

}  // namespace

absl::StatusOr<std::map<uint64_t, std::vector<LogSpan>>> ListLogSince(
    Repository& repository, const std::vector<MarkSpan>& spans, int64_t time_ms) {
  const std::optional<MarkSpan> start = StartOfSteadyMarks(spans, time_ms);
  if (!start) return repository.ListLog();
  KDB_ASSIGN_OR_RETURN(const backuppb::Marks oldest, ReadMarksIfWhole(repository, *start));
  KDB_ASSIGN_OR_RETURN(const backuppb::Marks newest, ReadMarksIfWhole(repository, spans.back()));
  if (oldest.marks().empty() || newest.marks().empty()) return repository.ListLog();
  const backuppb::Mark& from = oldest.marks(0);
  const backuppb::Mark& to = *newest.marks().rbegin();
  if (!std::ranges::equal(from.groups(), to.groups(), HasOnlyGrown)) return repository.ListLog();

  Requests<absl::StatusOr<std::vector<LogSpan>>> listings(repository.width());
  for (const backuppb::GroupMark& group : from.groups()) {
    listings.Add(0, [&, timeline = start->timeline] {
      return repository.ListLogFrom(group.gid(), timeline, group.index() + 1,
                                    IndexOf(to, group.gid()));
    });
  }
  std::map<uint64_t, std::vector<LogSpan>> logs;
  for (const backuppb::GroupMark& group : from.groups()) {
    KDB_ASSIGN_OR_RETURN(logs[group.gid()], listings.Next());
  }
  return logs;
}

}  // namespace kdb::backup

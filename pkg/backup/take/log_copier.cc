#include "pkg/backup/take/log_copier.h"

#include <algorithm>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/stored_log.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

uint32_t ChecksumOfEntry(const raftpb::Entry& entry) {
  return ExtendCrc32c(static_cast<uint32_t>(entry.term()), entry.data());
}

}  // namespace

void LogCopier::Start(uint64_t timeline, const backuppb::Mark& first) {
  timeline_ = timeline;
  MutexLock lock(mu_);
  tails_.clear();
  for (const backuppb::GroupMark& group : first.groups())
    tails_[group.gid()] = {.index = group.index(), .reached = group};
}

absl::Status LogCopier::Resume(uint64_t timeline, const backuppb::Mark& last) {
  Start(timeline, last);
  StoredLog log(repository_, timeline);
  KDB_ASSIGN_OR_RETURN(const auto* stored, log.Spans());
  // The log of a group without slots may have been left out.
  for (const backuppb::GroupMark& group : last.groups()) {
    if (HasSlots(group)) continue;
    const auto spans = stored->find(group.gid());
    const bool has_log = spans != stored->end() && !spans->second.empty();
    Tail tail = TailOf(group.gid());
    tail.index = std::min(tail.index, has_log ? spans->second.back().last : 0);
    SetTail(group.gid(), tail);
  }
  for (const auto& [gid, spans] : *stored) {
    Tail tail = TailOf(gid);
    for (const LogSpan& span : spans) {
      if (span.first <= tail.index + 1) tail.index = std::max(tail.index, span.last);
    }
    if (tail.index > tail.reached.index()) {
      tail.reached.Clear();
      tail.reached.set_index(tail.index);
    }
    // A segment may have only the empty entries of new leaders.
    for (uint64_t index = tail.index; index > 0 && tail.anchor == 0;) {
      KDB_ASSIGN_OR_RETURN(const backuppb::Segment segment, log.Around(gid, index));
      if (segment.entries().empty()) break;
      MoveAnchor(segment, tail);
      index = std::min(index, segment.entries(0).index()) - 1;
    }
    tail.unconfirmed = tail.anchor != 0 && !HasFingerprint(tail.reached);
    SetTail(gid, tail);
  }
  return absl::OkStatus();
}

std::optional<uint64_t> LogCopier::GroupThatWentBack(std::span<const backuppb::Mark> marks) const {
  std::map<uint64_t, backuppb::GroupMark> reached;
  for (const backuppb::Mark& mark : marks) {
    for (const backuppb::GroupMark& group : mark.groups()) {
      if (group.stale()) continue;
      if (!reached.contains(group.gid())) reached[group.gid()] = TailOf(group.gid()).reached;
      backuppb::GroupMark& earlier = reached[group.gid()];
      earlier.set_stale(false);  // the group has been there, if only before its mark's time
      if (WentBack(earlier, group)) return group.gid();
      earlier = group;
    }
  }
  return std::nullopt;
}

void LogCopier::Reach(const backuppb::Mark& mark) {
  MutexLock lock(mu_);
  for (const backuppb::GroupMark& group : mark.groups()) {
    if (!group.stale()) tails_[group.gid()].reached = group;
  }
}

absl::StatusOr<bool> LogCopier::Copy(std::vector<backuppb::GroupMark> marks) {
  const uint64_t gid = marks.back().gid();
  Tail tail = TailOf(gid);
  if (marks.back().index() <= tail.index && !tail.unconfirmed) return true;
  const uint64_t last = std::max(marks.back().index(), tail.index);
  marks.insert(marks.begin(), tail.reached);
  // Without an anchor, the entry at the chain's first mark becomes one.
  for (uint64_t next = tail.anchor != 0 ? tail.anchor : std::max<uint64_t>(tail.index, 1);
       next <= last;) {
    absl::StatusOr<backuppb::Segment> segment = fetcher_.Fetch(gid, next, last);
    if (absl::IsOutOfRange(segment.status()) && tail.anchor == 0 && next == tail.index) {
      ++next;
      continue;
    }
    if (absl::IsUnavailable(segment.status()))
      return absl::AbortedError(segment.status().message());
    KDB_RETURN_IF_ERROR(segment.status());
    next += segment->entries_size();
    int known = 0;
    for (const raftpb::Entry& entry : segment->entries()) {
      const auto mark =
          std::ranges::lower_bound(marks, entry.index(), {}, &backuppb::GroupMark::index);
      if (!Agrees(entry, tail) || (mark != marks.end() && !LeadsTo(entry, *mark))) return false;
      if (tail.anchor != 0 && entry.index() <= tail.index) ++known;
    }
    tail.unconfirmed = false;
    segment->mutable_entries()->DeleteSubrange(0, known);
    if (!segment->entries().empty()) {
      const LogSpan span{
          .first = segment->entries(0).index(), .last = next - 1, .timeline = timeline_};
      KDB_RETURN_IF_ERROR(repository_.Write(Repository::NameOf(gid, span), *segment));
      tail.index = span.last;
      MoveAnchor(*segment, tail);
    }
    SetTail(gid, tail, segment->ByteSizeLong());
  }
  return true;
}

void LogCopier::MoveAnchor(const backuppb::Segment& segment, Tail& tail) {
  const auto anchor = std::find_if(
      segment.entries().rbegin(), segment.entries().rend(),
      [&](const auto& entry) { return entry.index() <= tail.index && !entry.data().empty(); });
  if (anchor == segment.entries().rend()) return;
  tail.anchor = anchor->index();
  tail.anchor_crc = ChecksumOfEntry(*anchor);
}

// An entry has its leader's time, so another history does not have the same one at that index.
bool LogCopier::Agrees(const raftpb::Entry& entry, const Tail& tail) {
  if (tail.anchor == 0 || entry.index() > tail.index) return true;
  return entry.index() == tail.anchor ? ChecksumOfEntry(entry) == tail.anchor_crc
                                      : entry.data().empty();
}

uint64_t LogCopier::needed_after(uint64_t gid) const {
  const Tail tail = TailOf(gid);
  return std::max<uint64_t>(tail.anchor != 0 ? tail.anchor : tail.index, 1) - 1;
}

uint64_t LogCopier::bytes() const {
  MutexLock lock(mu_);
  return bytes_;
}

LogCopier::Tail LogCopier::TailOf(uint64_t gid) const {
  MutexLock lock(mu_);
  const auto found = tails_.find(gid);
  return found == tails_.end() ? Tail() : found->second;
}

void LogCopier::SetTail(uint64_t gid, const Tail& tail, uint64_t bytes) {
  MutexLock lock(mu_);
  tails_[gid] = tail;
  bytes_ += bytes;
}

}  // namespace kdb::backup

#include "pkg/backup/take/log_copier.h"

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/requests.h"
#include "pkg/backup/stored_log.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// A full segment, and its object.
constexpr uint64_t kReadSegmentBytes = 16 << 20;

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
  timeline_ = timeline;
  std::set<uint64_t> gids;
  for (const backuppb::GroupMark& group : last.groups()) gids.insert(group.gid());
  const catalog::Catalog catalog = servers_.Catalog();
  for (const catalog::Group& group : catalog.groups()) gids.insert(group.gid());
  Requests<absl::StatusOr<Tail>> found(repository_.width());
  for (const uint64_t gid : gids) {
    found.Add(kReadSegmentBytes,
              [this, gid, &last] { return StoredTail(gid, FindMark(last, gid)); });
  }
  // Until all are known, the members keep all of their log.
  std::map<uint64_t, Tail> tails;
  for (const uint64_t gid : gids) {
    KDB_ASSIGN_OR_RETURN(tails[gid], found.Next());
  }
  MutexLock lock(mu_);
  tails_ = std::move(tails);
  return absl::OkStatus();
}

// `last` is null for a group that the last mark lacks.
absl::StatusOr<LogCopier::Tail> LogCopier::StoredTail(uint64_t gid,
                                                      const backuppb::GroupMark* last) const {
  Tail tail;
  if (last != nullptr) tail = {.index = last->index(), .reached = *last};
  uint64_t listed = tail.index;
  KDB_ASSIGN_OR_RETURN(std::vector<LogSpan> spans, repository_.ListLogNear(gid, timeline_, listed));
  auto list_near = [&](uint64_t index) {
    if (std::exchange(listed, index) == index) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(spans, repository_.ListLogNear(gid, timeline_, index));
    return absl::OkStatus();
  };
  // The log of a group without slots may have been left out.
  if (last != nullptr && !HasSlots(*last))
    tail.index = std::min(tail.index, spans.empty() ? 0 : spans.back().last);
  do {
    KDB_RETURN_IF_ERROR(list_near(tail.index));
    for (const LogSpan& span : spans) {
      if (span.first <= tail.index + 1) tail.index = std::max(tail.index, span.last);
    }
  } while (tail.index != listed);
  if (tail.index > tail.reached.index()) {
    tail.reached.Clear();
    tail.reached.set_index(tail.index);
  }
  // A segment may have only the empty entries of new leaders.
  for (uint64_t index = tail.index; index > 0 && tail.anchor == 0;) {
    KDB_RETURN_IF_ERROR(list_near(index));
    const auto around = std::ranges::find_if(
        spans, [&](const LogSpan& span) { return span.first <= index && index <= span.last; });
    if (around == spans.end()) break;
    backuppb::Segment segment;
    KDB_RETURN_IF_ERROR(repository_.Read(Repository::NameOf(gid, *around), &segment));
    if (segment.entries().empty()) break;
    MoveAnchor(segment, tail);
    index = std::min(index, segment.entries(0).index()) - 1;
  }
  tail.unconfirmed = tail.anchor != 0 && !HasFingerprint(tail.reached);
  return tail;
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

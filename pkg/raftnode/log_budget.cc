#include "pkg/raftnode/log_budget.h"

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::raftnode {

LogBudget::LogBudget(const Options& options, const wal::Recovered& log, raft::Index persisted,
                     Clock::Duration now)
    : options_(options),
      points_({{log.first_index - 1, 0}}),
      applied_(persisted),
      persisted_(persisted),
      flush_began_at_(persisted),
      last_flush_(now),
      cut_(log.first_index - 1) {
  for (const wal::Recovered::Part& part : log.parts) Appended(part.last_index, part.bytes);
}

void LogBudget::Appended(raft::Index last, size_t bytes) {
  // A truncation: points beyond it would name entries that are no more.
  while (!points_.empty() && points_.back().index > last) points_.pop_back();
  appended_ += bytes;
  last_ = last;
  if (points_.empty() || appended_ - points_.back().bytes >= options_.step_bytes)
    points_.push_back({last, appended_});
}

void LogBudget::Applied(raft::Index index, size_t bytes) {
  applied_ = index;
  unflushed_bytes_ += bytes;
}

bool LogBudget::ShouldFlush(Clock::Duration now) const {
  if (applied_ == flush_began_at_) return false;
  if (disk_level_ >= DiskLevel::kFull && now - last_flush_ >= kFlushIntervalWhenFull) return true;
  return unflushed_bytes_ >= options_.flush_bytes || spent_ - spent_at_flush_ >= kMostReplay ||
         now - last_flush_ >= options_.flush_interval;
}

void LogBudget::FlushBegan(Clock::Duration now) {
  flush_began_at_ = applied_;
  unflushed_bytes_ = 0;
  spent_at_flush_ = spent_;
  last_flush_ = now;
}

// Who fetches a snapshot has an old match: all there is stays until it is back with the snapshot,
// and served from the log.
void LogBudget::Follow(const std::vector<raft::ProgressStatus>& members, Clock::Duration now) {
  std::map<raft::NodeId, Clock::Duration> heard;
  held_behind_ = absent_behind_ = kNothing;
  for (const raft::ProgressStatus& member : members) {
    // A new leader cannot know for how long one has been silent.
    const auto before = heard_.find(member.id);
    const bool silent = !member.recent_active && before != heard_.end();
    const Clock::Duration last = silent ? before->second : now;
    heard[member.id] = last;
    // Who lost acknowledged entries is to be replaced.
    if (member.suspect) continue;
    if (now - last < kGoneAfter) {
      held_behind_ = std::min(held_behind_, member.match);
    } else if (member.match >= cut_) {
      absent_behind_ = std::min(absent_behind_, member.match);
    }
  }
  heard_ = std::move(heard);
  std::erase_if(readers_,
                [now](const auto& each) { return now - each.second.heard >= kGoneAfter; });
  for (const auto& [id, reader] : readers_) held_behind_ = std::min(held_behind_, reader.after);
}

void LogBudget::Keep(uint64_t reader, std::optional<raft::Index> after, Clock::Duration now) {
  readers_.erase(reader);
  if (!after) return;
  if (readers_.size() >= kMostReaders) {
    readers_.erase(
        std::ranges::min_element(readers_, {}, [](const auto& each) { return each.second.heard; }));
  }
  readers_[reader] = {*after, now};
  held_behind_ = std::min(held_behind_, *after);
}

uint64_t LogBudget::UnflushedBytes() const {
  if (persisted_ >= last_) return 0;
  const auto flushed = std::find_if(points_.rbegin(), points_.rend(),
                                    [this](const Point& p) { return p.index <= persisted_; });
  return appended_ - (flushed == points_.rend() ? cut_bytes_ : flushed->bytes);
}

bool LogBudget::MayCut(const Point& point) const {
  if (disk_level_ == DiskLevel::kReserve && point.index <= held_behind_) return true;
  size_t held = 0;
  if (room_ && last_ - point.index <= options_.hold_entries) {
    if (point.index > absent_behind_) held = std::min(options_.absent_bytes, options_.hold_bytes);
    if (point.index > held_behind_) held = options_.hold_bytes;
  }
  return appended_ - point.bytes >= std::max(held, options_.keep_bytes);
}

raft::Index LogBudget::CutAfterFlush(raft::Index persisted) {
  persisted_ = KDB_MUTANT(log_cut_before_flush) ? applied_ : persisted;
  return Cut();
}

raft::Index LogBudget::Cut() {
  raft::Index found = 0;
  while (!points_.empty() && points_.front().index <= persisted_ && MayCut(points_.front())) {
    found = points_.front().index;
    cut_bytes_ = points_.front().bytes;
    points_.pop_front();
  }
  if (found <= cut_) return 0;
  return cut_ = found;
}

}  // namespace kdb::raftnode

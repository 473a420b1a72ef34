#include "pkg/backup/take/archiver.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/stored_log.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/status.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

// Marks wait this long for the log of a group that does not answer. Then they go on without it.
constexpr std::chrono::milliseconds kLogPatience{30'000};
// Less log than this is never a reason for a new backup.
constexpr uint64_t kLeastLogForBackup = 1 << 30;
// The metrics wait this long for the marks that follow a backup.
constexpr int64_t kUploadLagMs = 30'000;
static_assert(int64_t{Archiver::kMaxWaitingMarks} * kLongestMarkGap.count() <= kLongestSpanMs);

bool IsListed(const catalog::Catalog& catalog, uint64_t gid) {
  return std::ranges::find(catalog.groups(), gid, &catalog::Group::gid) != catalog.groups().end();
}

bool HasDigests(const backuppb::Mark& mark) {
  return std::ranges::all_of(mark.groups(), [](const backuppb::GroupMark& group) {
    return group.apply_level() >= kDigestLevel || !HasSlots(group);
  });
}

void ExtendRun(const MarkSpan& span, std::optional<MarkSpan>& run) {
  if (span.stale || span.untimed) return;
  if (!run || span.first_ms - run->last_ms > kLongestMarkGap.count()) run = span;
  run->last_ms = span.last_ms;
}

}  // namespace

Archiver::Archiver(Parts parts, Random random)
    : parts_(std::move(parts)),
      marker_(parts_.servers, parts_.clock),
      keeper_(parts_.servers, random.Next()),
      log_(parts_.servers, parts_.repository) {}

// Goes on with the chain of the newest marks. Whether the servers still have its log shows later.
absl::Status Archiver::Resume() {
  KDB_ASSIGN_OR_RETURN(
      const RecentMarks recent,
      ListRecentMarks(parts_.repository, ClusterNowMs(), [](const MarkSpan&) { return true; }));
  const std::vector<MarkSpan>& spans = recent.spans;
  if (spans.empty()) return absl::OkStatus();
  found_marks_ = true;
  const MarkSpan last = *std::ranges::max_element(spans, {}, &MarkSpan::last_ms);
  backuppb::Marks marks;
  absl::Status read = parts_.repository.Read(Repository::NameOf(last), &marks);
  if (read.ok() && marks.marks().empty())
    read = absl::DataLossError("the last object of recovery points is empty");
  if (read.ok()) read = log_.Resume(last.timeline, *marks.marks().rbegin());
  if (!read.ok() && !absl::IsDataLoss(read)) return read;
  if (read.ok()) {
    last_uploaded_ = *marks.marks().rbegin();
    last_span_ = last;
    went_back_ = marks.went_back();
  } else {
    parts_.logger->warn("starting a new restorable range: {}", std::string(read.message()));
  }
  MutexLock lock(mu_);
  if (read.ok()) {
    chain_ms_ = last.chain_ms;
    resumed_at_ = last_uploaded_;
    timeline_ = last.timeline;
    for (const MarkSpan& span : spans) {
      if (span.chain_ms == last.chain_ms) ExtendRun(span, run_);
    }
    run_is_cut_ = last.chain_ms < recent.since_ms;
    // Another archive may have uploaded newer marks since these were taken. If the cluster has gone
    // back instead, the next mark shows that too.
    while (!waiting_.empty() && log_.GroupThatWentBack({&waiting_[0].mark, 1})) {
      early_users_ = waiting_[0].users ? waiting_[0].users : early_users_;
      waiting_.pop_front();
    }
  }
  latest_ms_ = last.last_ms;
  for (Waiting& each : waiting_) KeepOrderLocked(each.mark);
  return absl::OkStatus();
}

// Only the metrics need it, so the uploads do not wait for this listing.
absl::Status Archiver::FindStartOfRun() {
  {
    MutexLock lock(mu_);
    if (!run_is_cut_) return absl::OkStatus();
  }
  KDB_ASSIGN_OR_RETURN(const std::vector<MarkSpan> spans, parts_.repository.ListMarks());
  MutexLock lock(mu_);
  run_is_cut_ = false;
  if (!run_) return absl::OkStatus();
  std::optional<MarkSpan> whole;
  for (const MarkSpan& span : spans) {
    if (span.chain_ms == run_->chain_ms && span.first_ms <= run_->first_ms) ExtendRun(span, whole);
  }
  if (whole && whole->last_ms >= run_->first_ms) run_->first_ms = whole->first_ms;
  return absl::OkStatus();
}

absl::Status Archiver::StartChain(const backuppb::Mark& first, bool went_back) {
  bool is_first = !found_marks_ && last_uploaded_.groups().empty();
  if (is_first) {
    KDB_ASSIGN_OR_RETURN(const bool has_log, parts_.repository.HasLog());
    is_first = !has_log;
  }
  parts_.logger->info("archiving from {} on", FormatTime(first.time_ms()));
  last_uploaded_ = first;
  last_span_.reset();
  went_back_ = went_back;
  MutexLock lock(mu_);
  // Times in a store only grow, so a timeline that is named by its start is new without a listing.
  timeline_ = is_first ? 0 : std::max(static_cast<uint64_t>(first.time_ms()), timeline_ + 1);
  chain_ms_ = first.time_ms();
  chain_start_ = first;
  stored_final_.Clear();
  run_.reset();
  log_.Start(timeline_, first);
  // Older marks must not become part of the new chain if its first upload fails.
  std::erase_if(waiting_,
                [&](const Waiting& each) { return each.mark.time_ms() < first.time_ms(); });
  return absl::OkStatus();
}

absl::Status Archiver::BreakChain(const Waiting& newest, bool went_back, const std::string& why) {
  if (went_back_ && !went_back) {
    // Until the last chain has a backup, the newest one is still of the abandoned history.
    KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadBackups(parts_.repository));
    MutexLock lock(mu_);
    went_back = inventory.backups.empty() || inventory.backups.back().mark.time_ms() < chain_ms_;
  }
  KDB_RETURN_IF_ERROR(StartChain(newest.mark, went_back));
  parts_.metrics.gaps.Increment();
  parts_.logger->error("the archive has a gap, and needs a new backup: {}", why);
  KDB_RETURN_IF_ERROR(UploadMarks({newest}));
  Forget(newest.mark.time_ms());
  return absl::OkStatus();
}

void Archiver::Forget(int64_t through_ms) {
  while (user_times_.size() > 1 && *std::next(user_times_.begin()) <= through_ms)
    user_times_.erase(user_times_.begin());
  MutexLock lock(mu_);
  for (; !waiting_.empty() && waiting_[0].mark.time_ms() <= through_ms; waiting_.pop_front())
    log_.Reach(waiting_[0].mark);
  PublishLocked();
}

absl::Status Archiver::Upload() {
  if (!resumed_) KDB_RETURN_IF_ERROR(Resume());
  resumed_ = true;
  Batch batch;
  bool has_chain = false;
  {
    MutexLock lock(mu_);
    if (waiting_.empty()) return absl::OkStatus();
    if (!waiting_[0].users) waiting_[0].users = early_users_;
    early_users_.reset();
    batch.assign(waiting_.begin(), waiting_.end());
    has_chain = chain_ms_.has_value();
  }
  if (!has_chain) KDB_RETURN_IF_ERROR(StartChain(batch.front().mark, /*went_back=*/false));
  const Waiting newest = batch.back();
  KDB_RETURN_IF_ERROR(UploadUsers(batch));
  const absl::StatusOr<std::optional<uint64_t>> copied = UploadLogs(batch);
  if (const std::optional<uint64_t> gid = copied.value_or(std::nullopt)) {
    return BreakChain(
        newest, /*went_back=*/true,
        fmt::format("group {} went back in time: its log is not the archived one", *gid));
  }
  absl::Status logs = copied.status();
  if (!logs.ok() && !absl::IsAborted(logs) && !absl::IsOutOfRange(logs)) return logs;
  KDB_ASSIGN_OR_RETURN(const bool has_last_marks, StoreHasLastMarks());
  if (!has_last_marks)
    return BreakChain(newest, /*went_back=*/false, "the store has lost the newest recovery points");
  const bool patient =
      newest.mark.time_ms() - batch.front().mark.time_ms() < kLogPatience.count() &&
      std::ssize(batch) <= kLogPatience / std::chrono::seconds(1);
  if (absl::IsAborted(logs) && patient) return logs;
  KDB_RETURN_IF_ERROR(UploadMarks(FitToLog(std::move(batch), absl::IsAborted(logs))));
  if (absl::IsOutOfRange(logs))
    return BreakChain(newest, /*went_back=*/false, std::string(logs.message()));
  Forget(newest.mark.time_ms());
  return logs;
}

absl::Status Archiver::UploadUsers(const Batch& batch) {
  for (const Waiting& each : batch) {
    if (!each.users) continue;
    KDB_RETURN_IF_ERROR(
        parts_.repository.Write(Repository::UsersName(each.mark.time_ms()), *each.users));
    user_times_.insert(each.mark.time_ms());
  }
  return absl::OkStatus();
}

// A store that was emptied, or mounted over, has lost the log that went with those marks.
absl::StatusOr<bool> Archiver::StoreHasLastMarks() {
  if (!last_span_) return true;
  backuppb::Marks marks;
  absl::Status read = parts_.repository.Read(Repository::NameOf(*last_span_), &marks);
  if (read.ok() || absl::IsDataLoss(read)) return true;  // `verify` reports damage
  if (!absl::IsNotFound(read)) return read;
  // No backup needs what is older than all of them, and prune deletes it.
  KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadBackups(parts_.repository));
  return !inventory.backups.empty() && last_span_->last_ms < inventory.backups[0].mark.time_ms();
}

// Returns a group that went back in time, if there is one. OUT_OF_RANGE: needed log is gone.
// ABORTED: a group does not answer. In both cases the logs of the other groups are uploaded. A
// group that has left the cluster is no error: its slots are in the others' logs, so only its own
// last marks cannot be restored. Nor is an abandoned one, which is asked until it has failed once.
absl::StatusOr<std::optional<uint64_t>> Archiver::UploadLogs(const Batch& batch) {
  std::vector<backuppb::Mark> marks;
  std::map<uint64_t, std::vector<backuppb::GroupMark>> by_group;
  std::map<uint64_t, uint64_t> needed;  // a group without slots may be gone before its log is read
  for (const Waiting& waiting : batch) {
    marks.push_back(waiting.mark);
    for (const backuppb::GroupMark& group : waiting.mark.groups()) {
      by_group[group.gid()].push_back(group);
      if (HasSlots(group)) needed[group.gid()] = std::max(needed[group.gid()], group.index());
    }
  }
  if (const std::optional<uint64_t> gid = log_.GroupThatWentBack(marks)) return gid;
  absl::Status cut;
  absl::Status silence;
  for (auto& [gid, group_marks] : by_group) {
    if (lost_logs_.contains(gid)) continue;
    const absl::StatusOr<bool> same = log_.Copy(std::move(group_marks));
    const absl::Status& status = same.status();
    if (status.ok() && !*same) return std::optional<uint64_t>(gid);
    if (status.ok()) continue;
    if (!absl::IsAborted(status) && !absl::IsOutOfRange(status)) return status;
    const catalog::Catalog catalog = parts_.servers.Catalog();
    if (shard::IsAbandoned(catalog, gid)) {
      lost_logs_.insert(gid);
      continue;
    }
    if (log_.uploaded(gid) >= needed[gid] || !IsListed(catalog, gid)) continue;
    (absl::IsAborted(status) ? silence : cut).Update(status);
  }
  KDB_RETURN_IF_ERROR(cut.ok() ? silence : cut);
  return std::optional<uint64_t>();
}

bool Archiver::HasLog(const backuppb::Mark& mark) const {
  return std::ranges::all_of(mark.groups(), [this](const backuppb::GroupMark& group) {
    return !HasSlots(group) || group.index() <= log_.uploaded(group.gid());
  });
}

// Puts groups whose log is missing back to their last mark that has it. Marks that still lack log
// or slots are left out.
Archiver::Batch Archiver::FitToLog(Batch batch, bool also_silent) const {
  Batch fitted;
  for (Waiting& each : batch) {
    const backuppb::Mark& before = fitted.empty() ? last_uploaded_ : fitted.back().mark;
    for (backuppb::GroupMark& group : *each.mark.mutable_groups()) {
      if (!HasSlots(group) || group.index() <= log_.uploaded(group.gid())) continue;
      const backuppb::GroupMark* old = FindMark(before, group.gid());
      if (old == nullptr || (!also_silent && !lost_logs_.contains(group.gid()))) continue;
      group = *old;
      group.set_stale(true);
      each.mark.clear_demotion();
    }
    if (HasLog(each.mark) && SuppliersOf(each.mark).ok()) fitted.push_back(std::move(each));
  }
  return fitted;
}

// An object has marks of one kind, without a gap. So its name tells which times it restores.
absl::Status Archiver::UploadMarks(const Batch& batch) {
  for (auto next = batch.begin(); next != batch.end();) {
    MarkSpan span{.first_ms = next->mark.time_ms(),
                  .last_ms = next->mark.time_ms(),
                  .stale = IsStale(next->mark),
                  .untimed = next->mark.untimed()};
    backuppb::Marks marks;
    marks.set_went_back(went_back_);
    for (; next != batch.end() && IsStale(next->mark) == span.stale &&
           next->mark.untimed() == span.untimed &&
           next->mark.time_ms() - span.last_ms <= kLongestMarkGap.count();
         ++next) {
      span.last_ms = next->mark.time_ms();
      backuppb::Mark& mark = *marks.add_marks() = next->mark;
      const auto later_users = user_times_.upper_bound(span.last_ms);
      if (later_users != user_times_.begin()) mark.set_users_ms(*std::prev(later_users));
    }
    {
      MutexLock lock(mu_);
      span.chain_ms = chain_ms_.value_or(0);
      span.timeline = timeline_;
    }
    KDB_RETURN_IF_ERROR(parts_.repository.Write(Repository::NameOf(span), marks));
    last_span_ = span;
    if (span.last_ms > last_uploaded_.time_ms()) last_uploaded_ = *marks.marks().rbegin();
    MutexLock lock(mu_);
    ExtendRun(span, run_);
    for (const backuppb::Mark& mark : marks.marks()) {
      if (mark.has_demotion()) stored_final_ = mark;
    }
  }
  return absl::OkStatus();
}

absl::Status Archiver::RefreshBackups() {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> ids, parts_.repository.ListBackups());
  std::map<std::string, KnownBackup> known;
  {
    MutexLock lock(mu_);
    known = backups_;
  }
  std::erase_if(known,
                [&](const auto& each) { return !std::ranges::binary_search(ids, each.first); });
  bool has_new = false;
  for (const std::string& id : ids) {
    if (known.contains(id)) continue;
    backuppb::Manifest manifest;
    const absl::Status read = parts_.repository.Read(Repository::BackupName(id), &manifest);
    // Such a backup is no base for the chain, and `verify` reports it.
    if (absl::IsDataLoss(read) || absl::IsUnimplemented(read) || absl::IsNotFound(read)) continue;
    KDB_RETURN_IF_ERROR(read);
    known[id] = {manifest.mark(), BytesOf(manifest)};
    has_new = true;
  }
  MutexLock lock(mu_);
  backups_ = std::move(known);
  if (has_new) log_bytes_at_backup_ = log_.bytes();
  // A backup from a clock that was ahead must not stay the newest moment.
  for (const auto& [id, backup] : backups_) {
    if (backup.mark.time_ms() > latest_ms_ + kClocksDiffer.count())
      latest_ms_ = backup.mark.time_ms();
  }
  PublishLocked();
  return absl::OkStatus();
}

absl::StatusOr<std::string> Archiver::WhyBackUp(std::optional<std::chrono::seconds> max_age) {
  KDB_RETURN_IF_ERROR(FindStartOfRun());
  KDB_RETURN_IF_ERROR(RefreshBackups());
  const catalog::Catalog catalog = parts_.servers.Catalog();
  std::string id;
  KnownBackup backup;
  backuppb::Mark newest;
  uint64_t timeline = 0;
  {
    MutexLock lock(mu_);
    if (!chain_ms_ || catalog.has_rescue() || IsStale(newest_mark_)) return "";
    for (const auto& each : backups_) {
      if (each.second.mark.time_ms() >= backup.mark.time_ms()) std::tie(id, backup) = each;
    }
    if (!IsInChainLocked(backup.mark)) return "the archive needs a backup to start from";
    if (log_.bytes() - log_bytes_at_backup_ > std::max(backup.bytes, kLeastLogForBackup))
      return "the log has outgrown the last backup";
    newest = newest_mark_;
    timeline = timeline_;
  }
  for (const backuppb::GroupMark& group : newest.groups()) {
    if (FindMark(backup.mark, group.gid()) == nullptr) {
      return fmt::format("group {} is new", group.gid());
    }
  }
  for (const uint64_t gid : catalog.abandoned()) {
    if (FindMark(backup.mark, gid) != nullptr)
      return fmt::format("group {} was recovered from quorum loss", gid);
  }
  if (!newest.groups().empty() && HasDigests(newest) && !HasDigests(backup.mark))
    return "the last backup is from before the upgrade";
  if (max_age && std::chrono::seconds((newest.time_ms() - backup.mark.time_ms()) / 1000) > *max_age)
    return "the last backup is older than half of the retention";
  KDB_ASSIGN_OR_RETURN(const bool other, IsOfOtherHistory(id, backup.mark, newest, timeline));
  return other ? "the cluster has gone back in time since the last backup" : "";
}

// The cluster can go back to a place between the chain's last entry and a backup.
absl::StatusOr<bool> Archiver::IsOfOtherHistory(const std::string& id, const backuppb::Mark& backup,
                                                const backuppb::Mark& newest, uint64_t timeline) {
  if (id == continued_backup_) return false;
  const bool later = newest.time_ms() > backup.time_ms() + kClocksDiffer.count();
  bool has_log = true;
  for (const backuppb::GroupMark& group : backup.groups()) {
    const backuppb::GroupMark* now = FindMark(newest, group.gid());
    if (later && now != nullptr && WentBack(group, *now)) return true;
    has_log &= !HasSlots(group) || log_.uploaded(group.gid()) >= group.index();
  }
  if (!has_log) return false;
  KDB_ASSIGN_OR_RETURN(const backuppb::Manifest manifest, ReadManifest(parts_.repository, id));
  KDB_ASSIGN_OR_RETURN(const bool continues,
                       StoredLog(parts_.repository, timeline).Continues(manifest));
  if (continues) continued_backup_ = id;
  return !continues;
}

void Archiver::PublishLocked() {
  Inventory inventory;
  for (const auto& [id, backup] : backups_) {
    backuppb::Mark& mark = inventory.backups.emplace_back().mark;
    mark.set_time_ms(backup.mark.time_ms());
    mark.set_untimed(backup.mark.untimed());
  }
  std::ranges::sort(inventory.backups, {}, [](const auto& each) { return each.mark.time_ms(); });
  if (run_) inventory.marks.push_back(*run_);
  std::vector<Window> windows = WindowsOf(inventory);
  // A backup that is seconds ahead of the marks is about to be part of their window.
  while (windows.size() > 1 && run_ && windows.back().from_ms > run_->last_ms &&
         windows.back().from_ms - run_->last_ms <= kUploadLagMs &&
         windows[windows.size() - 2].to_ms >= run_->last_ms) {
    windows.pop_back();
  }
  const Window newest = windows.empty() ? Window() : windows.back();
  auto seconds = [](int64_t ms) { return static_cast<double>(ms) / 1000; };
  parts_.metrics.window_start.Set(seconds(newest.from_ms));
  parts_.metrics.window_end.Set(seconds(newest.to_ms));
  parts_.metrics.newest_backup.Set(
      backups_.empty() ? 0 : seconds(inventory.backups.back().mark.time_ms()));
  const uint64_t bytes = parts_.repository.uploaded_bytes();
  parts_.metrics.uploaded.Increment(
      static_cast<double>(bytes - std::exchange(counted_bytes_, bytes)));
}

}  // namespace kdb::backup

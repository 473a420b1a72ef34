#include "pkg/backup/archiver.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr std::chrono::seconds kRenewKeepEvery{5};
// Marks wait this long for the log of a group that does not answer. Then they go on without it.
constexpr std::chrono::milliseconds kLogPatience{30'000};
// Less log than this is never a reason for a new backup.
constexpr uint64_t kLeastLogForBackup = 1 << 30;

// A group of the catalog that has slots, and is not in `mark`, keeps its place in `before`.
void AddStaleGroups(const backuppb::Mark& before, const catalog::Catalog& catalog,
                    backuppb::Mark& mark) {
  for (const catalog::Group& group : catalog.groups()) {
    const backuppb::GroupMark* old = FindMark(before, group.gid());
    if (old == nullptr || !HasSlots(*old) || FindMark(mark, group.gid()) != nullptr) continue;
    *mark.add_groups() = *old;
    mark.mutable_groups()->rbegin()->set_stale(true);
  }
}

bool IsListed(const catalog::Catalog& catalog, uint64_t gid) {
  return std::ranges::find(catalog.groups(), gid, &catalog::Group::gid) != catalog.groups().end();
}

}  // namespace

Archiver::Archiver(Parts parts, Random random)
    : parts_(std::move(parts)),
      marker_(parts_.servers, parts_.clock),
      keeper_(parts_.servers, random.Next()),
      fetcher_(parts_.servers, 0) {}

absl::Status Archiver::TakeMark() {
  const catalog::Catalog catalog = parts_.servers.Catalog();
  KDB_ASSIGN_OR_RETURN(backuppb::Mark mark, marker_.Take(catalog));
  if (!kept_at_ || parts_.clock.Monotonic() - *kept_at_ >= kRenewKeepEvery) {
    std::map<uint64_t, uint64_t> after;
    for (const catalog::Group& group : catalog.groups()) after[group.gid()] = Uploaded(group.gid());
    keeper_.Keep(after);
    kept_at_ = parts_.clock.Monotonic();
  }
  if (absl::Status whole = marker_.Explain(CheckSupplies(mark, catalog)); !whole.ok()) {
    if (mark.groups().empty() || catalog.slots().empty()) return whole;
    if (marker_.reached_all()) return absl::OkStatus();  // a slot was moving; the next mark has it
    AddStaleGroups(previous_, catalog, mark);
    if (!CheckSupplies(mark, catalog).ok()) return whole;
  }
  previous_ = mark;
  Waiting waiting{std::move(mark), backuppb::Users()};
  *waiting.users->mutable_users() = catalog.users();
  const std::string users = waiting.users->SerializeAsString();
  if (std::exchange(users_, users) == users) waiting.users.reset();
  MutexLock lock(mu_);
  KeepOrderLocked(waiting.mark);
  if (waiting_.size() >= kMaxWaitingMarks) {
    if (!waiting_[1].users) waiting_[1].users = std::move(waiting_[0].users);
    waiting_.pop_front();
  }
  newest_mark_ = waiting.mark;
  waiting_.push_back(std::move(waiting));
  return absl::OkStatus();
}

// Names and windows need times that grow, also if the clock is set back.
void Archiver::KeepOrderLocked(backuppb::Mark& mark) {
  latest_ms_ = std::max(mark.time_ms(), latest_ms_ + 1);
  mark.set_time_ms(latest_ms_);
}

uint64_t Archiver::Uploaded(uint64_t gid) {
  MutexLock lock(mu_);
  const auto found = uploaded_.find(gid);
  return found == uploaded_.end() ? 0 : found->second;
}

// Goes on with the chain of the newest marks. Whether the servers still have its log shows later.
absl::Status Archiver::Resume() {
  KDB_ASSIGN_OR_RETURN(const std::vector<MarkSpan> spans, parts_.repository.ListMarks());
  if (spans.empty()) return absl::OkStatus();
  backuppb::Marks marks;
  const absl::Status read = parts_.repository.Read(Repository::NameOf(spans.back()), &marks);
  if (absl::IsDataLoss(read) || (read.ok() && marks.marks().empty())) {
    parts_.logger->warn("starting a new chain: {}", std::string(read.message()));
    return absl::OkStatus();
  }
  KDB_RETURN_IF_ERROR(read);
  KDB_ASSIGN_OR_RETURN(const auto logs, parts_.repository.ListLog());
  last_uploaded_ = *marks.marks().rbegin();
  last_span_ = spans.back();
  MutexLock lock(mu_);
  chain_ms_ = spans.back().chain_ms;
  // The last archive may have run on a machine whose clock is ahead.
  latest_ms_ = last_uploaded_.time_ms();
  for (Waiting& each : waiting_) KeepOrderLocked(each.mark);
  for (const backuppb::GroupMark& group : last_uploaded_.groups()) {
    // The log of a group without slots may have been left out.
    const auto log = logs.find(group.gid());
    const uint64_t stored = log == logs.end() ? 0 : log->second.back().last;
    uploaded_[group.gid()] = HasSlots(group) ? group.index() : std::min(group.index(), stored);
  }
  for (const MarkSpan& span : spans) {
    if (span.stale || span.chain_ms != chain_ms_) continue;
    if (!run_ || span.first_ms - run_->last_ms > kLongestMarkGap.count()) run_ = span;
    run_->last_ms = span.last_ms;
  }
  return absl::OkStatus();
}

void Archiver::StartChain(const backuppb::Mark& first) {
  parts_.logger->info("archiving from {} on", FormatTime(first.time_ms()));
  last_uploaded_ = first;
  last_span_.reset();
  MutexLock lock(mu_);
  chain_ms_ = first.time_ms();
  chain_start_ = first;
  run_.reset();
  uploaded_.clear();
  for (const backuppb::GroupMark& group : first.groups()) uploaded_[group.gid()] = group.index();
}

absl::Status Archiver::Upload() {
  if (!resumed_) KDB_RETURN_IF_ERROR(Resume());
  resumed_ = true;
  std::vector<Waiting> batch;
  bool has_chain = false;
  {
    MutexLock lock(mu_);
    batch.assign(waiting_.begin(), waiting_.end());
    has_chain = chain_ms_.has_value();
  }
  if (batch.empty()) return absl::OkStatus();
  if (!has_chain) StartChain(batch.front().mark);
  const int64_t through_ms = batch.back().mark.time_ms();
  for (const Waiting& each : batch) {
    if (!each.users) continue;
    KDB_RETURN_IF_ERROR(
        parts_.repository.Write(Repository::UsersName(each.mark.time_ms()), *each.users));
  }
  absl::Status logs = UploadLogs(batch);
  if (!logs.ok() && !absl::IsAborted(logs) && !absl::IsOutOfRange(logs)) return logs;
  const Waiting newest = batch.back();
  KDB_ASSIGN_OR_RETURN(const bool has_last_marks, StoreHasLastMarks());
  if (!has_last_marks) {
    logs = absl::OutOfRangeError("the store has lost the marks that were written last");
    batch.clear();
  }
  if (absl::IsAborted(logs) && through_ms - batch.front().mark.time_ms() >= kLogPatience.count()) {
    std::vector<Waiting> fitted;
    for (Waiting& each : batch) {
      if (FitToLog(each.mark)) fitted.push_back(std::move(each));
    }
    batch = std::move(fitted);
  } else if (logs.ok() || absl::IsOutOfRange(logs)) {
    std::erase_if(batch, [this](const Waiting& each) { return !HasLog(each.mark); });
  } else {
    return logs;
  }
  KDB_RETURN_IF_ERROR(UploadMarks(batch));
  if (absl::IsOutOfRange(logs)) {
    parts_.metrics.gaps.Increment();
    parts_.logger->error("the archive has a gap, and needs a new backup: {}",
                         std::string(logs.message()));
    StartChain(newest.mark);
    {
      // The older marks must not become part of the new chain if this upload fails.
      MutexLock lock(mu_);
      std::erase_if(waiting_,
                    [&](const Waiting& each) { return each.mark.time_ms() < through_ms; });
    }
    KDB_RETURN_IF_ERROR(UploadMarks({newest}));
  }
  MutexLock lock(mu_);
  std::erase_if(waiting_, [&](const Waiting& each) { return each.mark.time_ms() <= through_ms; });
  PublishLocked();
  return absl::IsAborted(logs) ? logs : absl::OkStatus();
}

// A store that was emptied, or mounted over, has lost the log that went with those marks.
absl::StatusOr<bool> Archiver::StoreHasLastMarks() {
  if (!last_span_) return true;
  backuppb::Marks marks;
  absl::Status read = parts_.repository.Read(Repository::NameOf(*last_span_), &marks);
  if (read.ok() || absl::IsDataLoss(read)) return true;  // `verify` reports damage
  if (!absl::IsNotFound(read)) return read;
  // No backup needs what is older than all of them, and prune deletes it.
  KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadInventory(parts_.repository));
  return !inventory.backups.empty() && last_span_->last_ms < inventory.backups[0].mark.time_ms();
}

// OUT_OF_RANGE: needed log is gone. ABORTED: a group does not answer. In both cases the logs of the
// other groups are uploaded. A group that has left the cluster is no error: its slots are in the
// others' logs, so only its own last marks cannot be restored.
absl::Status Archiver::UploadLogs(const std::vector<Waiting>& batch) {
  std::map<uint64_t, uint64_t> newest;
  std::map<uint64_t, uint64_t> needed;  // a group without slots may be gone before its log is read
  for (const Waiting& waiting : batch) {
    for (const backuppb::GroupMark& group : waiting.mark.groups()) {
      newest[group.gid()] = std::max(newest[group.gid()], group.index());
      if (HasSlots(group)) needed[group.gid()] = std::max(needed[group.gid()], group.index());
    }
  }
  absl::Status cut;
  absl::Status silence;
  for (const auto& [gid, last] : newest) {
    absl::Status status = UploadLog(gid, last);
    if (status.ok()) continue;
    if (!absl::IsAborted(status) && !absl::IsOutOfRange(status)) return status;
    if (Uploaded(gid) >= needed[gid] || !IsListed(parts_.servers.Catalog(), gid)) continue;
    (absl::IsAborted(status) ? silence : cut).Update(status);
  }
  return cut.ok() ? silence : cut;
}

absl::Status Archiver::UploadLog(uint64_t gid, uint64_t last) {
  for (uint64_t done = Uploaded(gid); done < last;) {
    const absl::StatusOr<backuppb::Segment> segment = fetcher_.Fetch(gid, done + 1, last);
    if (absl::IsUnavailable(segment.status()))
      return absl::AbortedError(segment.status().message());
    KDB_RETURN_IF_ERROR(segment.status());
    const LogSpan span{.first = done + 1, .last = done + segment->entries_size()};
    KDB_RETURN_IF_ERROR(parts_.repository.Write(Repository::NameOf(gid, span), *segment));
    MutexLock lock(mu_);
    uploaded_[gid] = done = span.last;
    log_bytes_ += segment->GetCachedSize();
  }
  return absl::OkStatus();
}

bool Archiver::HasLog(const backuppb::Mark& mark) {
  return std::ranges::all_of(mark.groups(), [this](const backuppb::GroupMark& group) {
    return !HasSlots(group) || group.index() <= Uploaded(group.gid());
  });
}

// Puts groups whose log is missing back to their last uploaded mark. False: slots are missing then.
bool Archiver::FitToLog(backuppb::Mark& mark) {
  for (backuppb::GroupMark& group : *mark.mutable_groups()) {
    if (!HasSlots(group) || group.index() <= Uploaded(group.gid())) continue;
    const backuppb::GroupMark* old = FindMark(last_uploaded_, group.gid());
    if (old == nullptr) return false;
    group = *old;
    group.set_stale(true);
  }
  return SuppliersOf(mark).ok();
}

absl::Status Archiver::UploadMarks(const std::vector<Waiting>& batch) {
  backuppb::Marks by_staleness[2];
  for (const Waiting& waiting : batch)
    *by_staleness[IsStale(waiting.mark) ? 1 : 0].add_marks() = waiting.mark;
  for (const backuppb::Marks& marks : by_staleness) {
    if (marks.marks().empty()) continue;
    const backuppb::Mark& last = *marks.marks().rbegin();
    MarkSpan span{
        .first_ms = marks.marks(0).time_ms(), .last_ms = last.time_ms(), .stale = IsStale(last)};
    {
      MutexLock lock(mu_);
      span.chain_ms = chain_ms_.value_or(0);
    }
    KDB_RETURN_IF_ERROR(parts_.repository.Write(Repository::NameOf(span), marks));
    last_span_ = span;
    if (last.time_ms() > last_uploaded_.time_ms()) last_uploaded_ = last;
    if (span.stale) continue;
    MutexLock lock(mu_);
    if (!run_ || span.first_ms - run_->last_ms > kLongestMarkGap.count()) run_ = span;
    run_->last_ms = span.last_ms;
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
  if (has_new) log_bytes_ = 0;
  PublishLocked();
  return absl::OkStatus();
}

absl::StatusOr<std::string> Archiver::WhyBackUp() {
  KDB_RETURN_IF_ERROR(RefreshBackups());
  MutexLock lock(mu_);
  if (!chain_ms_) return "";
  const KnownBackup newest = backups_.empty() ? KnownBackup() : backups_.rbegin()->second;
  if (newest.mark.time_ms() < *chain_ms_ || !Precedes(chain_start_, newest.mark)) {
    return "the archive needs one to start from";
  }
  if (log_bytes_ > std::max(newest.bytes, kLeastLogForBackup))
    return "the log has outgrown the last one";
  for (const backuppb::GroupMark& group : newest_mark_.groups()) {
    if (FindMark(newest.mark, group.gid()) == nullptr) {
      return fmt::format("group {} is new", group.gid());
    }
  }
  return "";
}

void Archiver::PublishLocked() {
  Inventory inventory;
  for (const auto& [id, backup] : backups_) {
    inventory.backups.emplace_back().mark.set_time_ms(backup.mark.time_ms());
  }
  std::ranges::sort(inventory.backups, {}, [](const auto& each) { return each.mark.time_ms(); });
  if (run_) inventory.marks.push_back(*run_);
  std::vector<Window> windows = WindowsOf(inventory);
  // A backup that is seconds ahead of the marks is about to be part of their window.
  while (windows.size() > 1 && run_ && windows.back().from_ms > run_->last_ms &&
         windows.back().from_ms - run_->last_ms <= kLongestMarkGap.count() &&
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

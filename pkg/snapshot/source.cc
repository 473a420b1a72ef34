#include "pkg/snapshot/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::snapshot {

Source::Source(FileSystem& fs, const Clock& clock, Executor& executor, SourceOptions options,
               Checkpoints::Make make, Random random, obs::Registry& metrics)
    : fs_(fs),
      clock_(clock),
      options_(std::move(options)),
      make_(std::move(make)),
      random_(random),
      sent_(metrics.AddCounter("kdb_snapshot_sent_bytes_total",
                               "Snapshot bytes sent to other members")),
      made_(metrics.AddCounter("kdb_snapshot_copies_total",
                               "Copies of the state made for members that fetch a snapshot")),
      executor_(executor) {
  // An error comes again, and is told, when somebody asks.
  executor_.Post([this] { OpenCopies().IgnoreError(); });
}

Source::~Source() { executor_.Close(); }

absl::Status Source::OpenCopies() {
  if (copies_ != nullptr) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(copies_,
                       Checkpoints::Open(
                           fs_, clock_, options_.checkpoints,
                           [this](const std::string& dir) { return MakeCopy(dir); }, random_));
  return absl::OkStatus();
}

absl::StatusOr<raftpb::SnapshotMeta> Source::MakeCopy(const std::string& dir) {
  made_.Increment();
  absl::StatusOr<raftpb::SnapshotMeta> made = make_(dir);
  TellDamage(made.status());
  return made;
}

void Source::Ask(raftpb::SnapshotRequest request, Answer answer) {
  MutexLock lock(mu_);
  questions_.push_back({std::move(request), std::move(answer)});
  if (std::exchange(scheduled_, true)) return;
  executor_.Post([this] { Run(); });
}

void Source::DropCopies() {
  executor_.Post([this] {
    if (copies_ != nullptr) copies_->Clear();
  });
}

void Source::SetKeep(Clock::Duration keep) {
  executor_.Post([this, keep] {
    keep_ = keep;
    Expire();
  });
}

void Source::Run() {
  const Clock::Duration now = clock_.Monotonic();
  if (now < next_) return executor_.PostAfter(next_ - now, [this] { Run(); });
  Question question;
  {
    MutexLock lock(mu_);
    question = std::move(questions_.front());
    questions_.pop_front();
  }
  absl::StatusOr<raftpb::SnapshotReply> reply = Reply(question.request);
  if (reply.ok() && options_.bytes_per_second > 0) {
    const double seconds = static_cast<double>(reply->data().content().size()) /
                           static_cast<double>(options_.bytes_per_second);
    next_ = std::max(next_, now - std::chrono::milliseconds(10)) +
            std::chrono::duration_cast<Clock::Duration>(std::chrono::duration<double>(seconds));
  }
  question.answer(reply);
  MutexLock lock(mu_);
  scheduled_ = !questions_.empty();
  if (scheduled_) executor_.Post([this] { Run(); });
}

absl::StatusOr<raftpb::SnapshotReply> Source::Reply(const raftpb::SnapshotRequest& request) {
  KDB_RETURN_IF_ERROR(OpenCopies());
  ExpireLater(keep_);
  if (request.has_open()) return Open(request.open());
  if (request.has_part()) return ReadPart(request.part());
  return absl::InvalidArgumentError("a request of unknown kind");
}

absl::StatusOr<raftpb::SnapshotReply> Source::Open(const raftpb::SnapshotOpen& open) {
  if (!open.damaged_id().empty()) KDB_RETURN_IF_ERROR(Examine(open));
  raftpb::SnapshotReply reply;
  KDB_ASSIGN_OR_RETURN(*reply.mutable_manifest(),
                       copies_->Acquire(open.min_index(), open.resume_id()));
  return reply;
}

absl::StatusOr<raftpb::SnapshotReply> Source::ReadPart(const raftpb::SnapshotPart& part) {
  if (part.bytes() > kMaxPartBytes) {
    return absl::InvalidArgumentError(fmt::format(
        "{} bytes were requested at once; the limit is {}", part.bytes(), kMaxPartBytes));
  }
  raftpb::SnapshotReply reply;
  *reply.mutable_data()->mutable_part() = part;
  absl::StatusOr<std::string> content =
      copies_->Read(part.id(), static_cast<int>(part.file()), part.offset(), part.bytes());
  TellDamage(content.status());
  KDB_ASSIGN_OR_RETURN(*reply.mutable_data()->mutable_content(), std::move(content));
  sent_.Increment(static_cast<double>(reply.data().content().size()));
  return reply;
}

// Most files of a copy are the state's own, under another name. Nobody may have read them here for
// long. They are the next copy's, too, when the one that was fetched is gone: whoever fetched it
// read all of it first.
absl::Status Source::Examine(const raftpb::SnapshotOpen& complaint) {
  if (!examines_) {
    std::string suspect = complaint.damaged_id();
    if (!copies_->Has(suspect)) {
      KDB_ASSIGN_OR_RETURN(const Manifest next, copies_->Acquire(complaint.min_index()));
      suspect = next.id();
    }
    KDB_ASSIGN_OR_RETURN(const bool whole, ExamineNext(suspect));
    if (whole) return absl::OkStatus();
    examines_ = true;
    ExamineLater(suspect, Clock::Duration(0));
  }
  return absl::UnavailableError(
      "the sender is checking its copy, because a member received it damaged");
}

absl::StatusOr<bool> Source::ExamineNext(const std::string& id) {
  absl::StatusOr<bool> whole = copies_->Examine(id, options_.verify);
  if (whole.ok()) return whole;
  absl::Status why =
      WithContext("a copy of the state that another member received damaged", whole.status());
  TellDamage(why);
  return why;
}

// Others are answered between its files, and have as much time as those take; the process may have
// to stop.
void Source::ExamineLater(const std::string& id, Clock::Duration delay) {
  executor_.PostAfter(delay, [this, id] {
    const Clock::Duration began = clock_.Monotonic();
    const absl::StatusOr<bool> whole = ExamineNext(id);
    examines_ = whole.ok() && !*whole;
    if (examines_) ExamineLater(id, clock_.Monotonic() - began);
  });
}

void Source::TellDamage(const absl::Status& status) {
  if (absl::IsDataLoss(status)) options_.on_fatal(status);
}

void Source::Expire() {
  if (copies_ == nullptr) return;
  if (const std::optional<Clock::Duration> next = copies_->Expire(keep_)) ExpireLater(*next);
}

void Source::ExpireLater(Clock::Duration delay) {
  const Clock::Duration at = clock_.Monotonic() + delay;
  if (expire_at_ && *expire_at_ <= at) return;
  expire_at_ = at;
  executor_.PostAfter(delay, [this, at] {
    if (expire_at_ != at) return;  // an earlier timer has replaced this one
    expire_at_.reset();
    Expire();
  });
}

}  // namespace kdb::snapshot

#include "pkg/snapshot/fetcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::snapshot {

// One connection, or none where nothing is left to fetch. What it says is heard on the executor,
// and only while it is the present one.
class Fetcher::Attempt final : public LinkHandler {
 public:
  Attempt(Fetcher& fetcher, uint64_t number) : fetcher_(fetcher), number_(number) {}

  bool Open() { return (link_ = fetcher_.connect_(*this)) != nullptr; }
  Link& link() { return *link_; }

  void OnReply(raftpb::SnapshotReply reply) override {
    fetcher_.executor_.Post(
        [&f = fetcher_, n = number_, reply = std::move(reply)] { f.OnReply(n, reply); });
  }
  void OnBroken(const absl::Status& why) override {
    fetcher_.executor_.Post([&f = fetcher_, n = number_, why] { f.OnBroken(n, why); });
  }

 private:
  Fetcher& fetcher_;
  const uint64_t number_;
  std::unique_ptr<Link> link_;
};

Fetcher::Fetcher(FileSystem& fs, const Clock& clock, Executor& executor, FetcherOptions options,
                 Connect connect, std::function<void()> on_fetched, obs::Logger logger,
                 obs::Registry& metrics)
    : clock_(clock),
      options_(std::move(options)),
      connect_(std::move(connect)),
      on_fetched_(std::move(on_fetched)),
      logger_(std::move(logger)),
      fetched_(metrics.AddCounter("kdb_snapshot_fetched_bytes_total",
                                  "Snapshot bytes fetched from other members")),
      failures_(
          metrics.AddCounter("kdb_snapshot_fetch_failures_total",
                             "Attempts to fetch a snapshot that failed before it was complete")),
      tried_(metrics.AddGauge(
          "kdb_snapshot_attempts",
          "Snapshots that this member has tried since it needs one; 0: it needs none")),
      receiver_(fs, options_.receiver),
      backoff_(options_.min_backoff),
      damaged_backoff_(options_.min_backoff),
      executor_(executor) {
  executor_.PostAfter(options_.forget_after, [this] {
    if (!wanted_ && !done_) Drop();
  });
}

Fetcher::~Fetcher() {
  executor_.Close();
  attempt_ = nullptr;
  tried_.Set(0);
}

void Fetcher::Want(std::optional<uint64_t> min_index) {
  executor_.Post([this, min_index] {
    if (done_) return;
    const bool begins = min_index && !wanted_;
    const bool ends = !min_index && wanted_;
    wanted_ = min_index;
    if (begins) {
      began_ = clock_.Monotonic();
      Begin();
    }
    if (ends) Drop();
    CheckIndex();
  });
}

// Its installation would be for nothing: the next thing to be needed is another snapshot. That one
// keeps the unchanged files, and a pause would only let more files change.
void Fetcher::CheckIndex() {
  const uint64_t index = receiver_.index();
  if (attempt_ == nullptr || index == 0 || index >= *wanted_) return;
  GiveUpFor(options_.min_backoff,
            absl::FailedPreconditionError(fmt::format(
                "the leader's log no longer continues from this snapshot of index {}: one of "
                "index {} or higher is needed (see log-hold)",
                index, *wanted_)));
}

void Fetcher::Begin() {
  if (!wanted_ || attempt_ != nullptr) return;
  absl::StatusOr<Receiver::Requests> requests = receiver_.Open(*wanted_);
  if (!requests.ok()) return GiveUpOnOwnError(requests.status());
  if (receiver_.whole()) return Verify();
  attempt_ = std::make_unique<Attempt>(*this, ++attempts_);
  if (!attempt_->Open()) return GiveUp(absl::UnavailableError("no leader is known"));
  heard_ = clock_.Monotonic();
  Ask(*requests);
  WatchSilence();
}

void Fetcher::Ask(const Receiver::Requests& requests) {
  for (const raftpb::SnapshotRequest& request : requests) attempt_->link().Ask(request);
}

void Fetcher::OnReply(uint64_t attempt, const raftpb::SnapshotReply& reply) {
  if (!IsPresent(attempt)) return;
  const absl::Status taken = Take(reply);
  heard_ = clock_.Monotonic();  // the time of this member's disk is not the sender's silence
  if (absl::IsDataLoss(taken) && receiver_.damaged()) return GiveUpDamaged(taken);
  if (!taken.ok()) return GiveUpOnOwnError(taken);
  if (receiver_.whole()) Verify();
}

absl::Status Fetcher::Take(const raftpb::SnapshotReply& reply) {
  if (reply.has_manifest() && reply.manifest().id() != tried_id_) {
    SetTried(snapshots_tried_ + 1, reply.manifest().id());
  }
  KDB_ASSIGN_OR_RETURN(Receiver::Requests requests, receiver_.OnReply(reply));
  if (reply.has_manifest()) {
    logger_->info("fetching snapshot {} of index {}: {} bytes, {} already present",
                  reply.manifest().id(), reply.manifest().meta().index(),
                  receiver_.progress().total_bytes, receiver_.progress().staged_bytes);
  } else {
    fetched_.Increment(static_cast<double>(reply.data().content().size()));
  }
  Ask(requests);
  return absl::OkStatus();
}

void Fetcher::OnBroken(uint64_t attempt, const absl::Status& why) {
  if (IsPresent(attempt)) GiveUp(why);
}

void Fetcher::Verify() {
  attempt_ = std::make_unique<Attempt>(*this, ++attempts_);
  logger_->info("verifying the snapshot of index {}: {} bytes", receiver_.index(),
                receiver_.progress().total_bytes);
  VerifyNext();
}

// All of it may take an hour. Every file is a task of its own, and so is the end: in between
// another snapshot may be wanted, or none, and the process may have to stop.
void Fetcher::VerifyNext() {
  executor_.Post([this, attempt = attempts_] {
    if (!IsPresent(attempt)) return;
    const absl::Status verified = receiver_.VerifyOrCommit();
    if (absl::IsDataLoss(verified) && receiver_.damaged()) return GiveUpDamaged(verified);
    if (!verified.ok()) return GiveUpOnOwnError(verified);
    receiver_.done() ? Fetched() : VerifyNext();
  });
}

void Fetcher::GiveUp(const absl::Status& why) {
  const auto longer = std::min(2 * backoff_, options_.max_backoff);
  GiveUpFor(std::exchange(backoff_, longer), why);
}

void Fetcher::GiveUpOnOwnError(const absl::Status& why) {
  if (!absl::IsResourceExhausted(why)) return GiveUp(why);
  // The room may just have returned. If the error repeats, a quota refuses the writes, and only the
  // long pause helps.
  const bool has_room = receiver_.CheckRoom().ok();
  const bool quota = std::exchange(failed_with_room_, has_room) && has_room;
  GiveUpFor(options_.disk_full_backoff, why);
  if (!quota) WatchRoom(clock_.Monotonic() + options_.disk_full_backoff);
}

// Ends the pause as soon as the snapshot fits. The check does not involve the sender.
void Fetcher::WatchRoom(Clock::Duration until) {
  executor_.PostAfter(options_.room_check, [this, until, attempt = attempts_] {
    if (attempt != attempts_ || clock_.Monotonic() >= until) return;
    receiver_.CheckRoom().ok() ? Begin() : WatchRoom(until);
  });
}

void Fetcher::GiveUpDamaged(const absl::Status& why) {
  tried_id_.clear();
  const auto longer =
      std::clamp(2 * damaged_backoff_, options_.min_damaged_backoff, options_.max_damaged_backoff);
  GiveUpFor(std::exchange(damaged_backoff_, longer), why);
}

void Fetcher::GiveUpFor(std::chrono::milliseconds time, const absl::Status& why) {
  attempt_ = nullptr;
  failures_.Increment();
  logger_->warn("could not fetch a snapshot: {}; retrying in {} s", std::string(why.message()),
                std::chrono::duration<double>(time).count());
  executor_.PostAfter(time, [this, attempt = ++attempts_] {
    if (attempt == attempts_) Begin();
  });
}

void Fetcher::WatchSilence() {
  const Clock::Duration left = heard_ + options_.silence - clock_.Monotonic();
  executor_.PostAfter(left, [this, attempt = attempts_] {
    if (!IsPresent(attempt)) return;
    if (clock_.Monotonic() - heard_ < options_.silence) return WatchSilence();
    // The silence was pause enough, and the group may have no majority without this member.
    GiveUpFor(options_.min_backoff, absl::DeadlineExceededError("the sender does not respond"));
  });
}

void Fetcher::SetTried(int snapshots, const std::string& last_id) {
  snapshots_tried_ = snapshots;
  tried_id_ = last_id;
  tried_.Set(snapshots);
}

void Fetcher::Drop() {
  SetTried(0, "");
  attempt_ = nullptr;
  damaged_backoff_ = options_.min_backoff;
  failed_with_room_ = false;
  if (absl::Status s = receiver_.Drop(); !s.ok()) {
    logger_->warn("could not remove a snapshot that is no longer needed: {}",
                  std::string(s.message()));
  }
}

void Fetcher::Fetched() {
  SetTried(0, "");
  attempt_ = nullptr;
  wanted_.reset();
  done_ = true;
  logger_->info(
      "fetched a snapshot of {} bytes in {} s", receiver_.progress().total_bytes,
      std::chrono::duration_cast<std::chrono::seconds>(clock_.Monotonic() - began_).count());
  on_fetched_();
}

}  // namespace kdb::snapshot

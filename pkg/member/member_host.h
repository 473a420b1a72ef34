// The member that a server runs on its data directory: started at its birth, started anew to
// install a snapshot or to be fenced, stopped for good by damage. If only its tables are damaged,
// a log voter (log_voter.h) takes its place.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/damage.h"
#include "pkg/base/executor.h"
#include "pkg/base/revocable.h"
#include "pkg/base/status.h"
#include "pkg/datadir/data_directory.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/shard/group_name.h"
#include "pkg/storage/table_damage.h"

namespace kdb::member {

// Thread-safe.
template <typename Member>
class MemberHost {
 public:
  // All outlive the host.
  struct Parts {
    datadir::DataDirectory& directory;
    obs::Registry& metrics;
    obs::Logger logger;
    std::function<absl::StatusOr<std::unique_ptr<Member>>(const datadir::Identity&)> start;
    std::function<void()> started;  // Use has it
    // The process must end: the disk failed, or a member does not start. What is durable is taken
    // up by the next start. Need not return.
    std::function<void(const absl::Status&)> end;
    // No member runs any more, and why. May be empty.
    std::function<void(const absl::Status&)> quarantined = nullptr;
    // These three are KeepVote, StartLogVoter and DropVote. They log their errors.
    std::function<void(Member&)> keep_vote = [](Member&) {};
    std::function<std::unique_ptr<Member>()> start_voter = [] { return std::unique_ptr<Member>(); };
    std::function<void(const absl::Status& why)> drop_vote = [](const absl::Status&) {};
  };
  explicit MemberHost(Parts parts) : parts_(std::move(parts)) {}
  // Waits for what is under way: a quarantine that is being entered counts at the next start.
  ~MemberHost() { Close(); }
  MemberHost(const MemberHost&) = delete;
  MemberHost& operator=(const MemberHost&) = delete;

  // Runs the member that the directory is born as. OK also in quarantine: the server stays, and
  // says why.
  absl::Status StartIfBorn() {
    absl::Status started = Run([this]() -> absl::Status {
      KDB_RETURN_IF_ERROR(directory().Quarantined());
      return directory().identity().birth.has_value() ? StartOnce() : absl::OkStatus();
    });
    if (directory().Quarantined().ok()) return started;
    TellQuarantine();
    Run([this] {
      StartVoter();
      return absl::OkStatus();
    }).IgnoreError();
    return absl::OkStatus();
  }
  // Accepts a certificate durably, with the errors of datadir::AcceptBirth, and starts the member.
  // Returns at once. `done` runs here or on the host's thread.
  void AcceptBirth(const catalog::BirthCertificate& certificate,
                   absl::AnyInvocable<void(absl::Status)> done) {
    if (absl::Status s = directory().Quarantined(); !s.ok()) return done(s);
    // Born already: nothing is written.
    if (runs_) return done(directory().AcceptBirth(certificate));
    strand_->Post([this, certificate, done = std::move(done)]() mutable {
      done(closed_ ? Stopping() : Bear(certificate));
    });
  }
  // The same, but waits for the outcome.
  absl::Status AcceptBirth(const catalog::BirthCertificate& certificate) {
    std::promise<absl::Status> result;
    AcceptBirth(certificate, [&](const absl::Status& status) { result.set_value(status); });
    return result.get_future().get();
  }
  // Stops the member and starts it again, behind what is under way. Returns at once.
  void Restart() {
    strand_->Post([this] {
      if (closed_ || !directory().Quarantined().ok()) return;
      Take().reset();
      if (absl::Status started = Start(); !started.ok()) Fail(started);
    });
  }
  // Fences the directory (datadir/abandoned.h), and restarts a member that runs. Safe to repeat.
  // Returns at once, and `done` runs on the host's thread. An error also ends the process if a
  // member ran.
  void Fence(absl::AnyInvocable<void(absl::Status)> done) {
    strand_->Post(
        [this, done = std::move(done)]() mutable { done(closed_ ? Stopping() : FenceOnce()); });
  }
  // The member must not go on. Damage puts the directory in quarantine and stops the member behind
  // what is under way: the server stays. Anything else ends the process. From any thread.
  void Fail(const absl::Status& why) {
    if (!IsDamage(why)) return parts_.end(why);
    strand_->Post([this, why] { Quarantine(why); });
  }
  // The log voter must not go on, now or after a restart. From any thread.
  void FailVoter(const absl::Status& why) {
    strand_->Post([this, why] { EndVote(why); });
  }
  // Whether the directory is in quarantine, and the files of its state no longer change.
  bool HasClosedState() const { return !directory().Quarantined().ok() && !quarantining_; }

  // nullptr: none runs. It is not stopped before the pointer is gone: calls are short.
  std::shared_ptr<Member> Use() const { return in_use_.Use(); }

  // Waits for what is under way; no member starts any more: calls answer UNAVAILABLE. The one that
  // ran is the caller's to stop, before the server of its calls: some are answered by its end
  // alone.
  std::unique_ptr<Member> Close() {
    Run([this] {
      closed_ = true;
      voter_.reset();
      return absl::OkStatus();
    }).IgnoreError();
    return Take();
  }

 private:
  datadir::DataDirectory& directory() const { return parts_.directory; }

  static absl::Status Stopping() { return absl::UnavailableError("the server is stopping"); }

  // On the strand.
  absl::Status Run(absl::FunctionRef<absl::Status()> task) {
    std::promise<absl::Status> result;
    strand_->Post([&] { result.set_value(closed_ ? Stopping() : task()); });
    return result.get_future().get();
  }
  absl::Status Bear(const catalog::BirthCertificate& certificate) {
    KDB_RETURN_IF_ERROR(directory().Quarantined());
    KDB_RETURN_IF_ERROR(directory().AcceptBirth(certificate));
    absl::Status started = StartOnce();
    if (!directory().Quarantined().ok()) {
      TellQuarantine();
    } else if (!started.ok()) {
      parts_.end(started);
    }
    return started;
  }
  // The member stops first, so it acknowledges nothing once the fence is on the disk.
  absl::Status FenceOnce() {
    may_vote_ = false;
    voter_.reset();
    if (directory().abandoned()) return absl::OkStatus();
    const bool ran = member_ != nullptr;
    Take().reset();
    absl::Status fenced = WithContext("fencing the member", directory().Abandon());
    if (!ran) return fenced;
    if (!fenced.ok()) {
      parts_.end(fenced);
    } else if (absl::Status started = Start(); !started.ok()) {
      Fail(started);
    }
    return fenced;
  }
  void Quarantine(const absl::Status& why) {
    quarantining_ = true;
    const absl::Status entered = directory().EnterQuarantine(why);
    if (directory().Quarantined().ok()) return parts_.end(entered);
    TellQuarantine();
    if (!storage::IsTableDamage(why)) EndVote(why);
    if (closed_) return;
    if (const std::unique_ptr<Member> member = Take(); member != nullptr && may_vote_) {
      parts_.keep_vote(*member);
    }
    quarantining_ = false;
    StartVoter();
  }
  void StartVoter() {
    if (may_vote_ && voter_ == nullptr && !directory().abandoned()) voter_ = parts_.start_voter();
  }
  void EndVote(const absl::Status& why) {
    may_vote_ = false;
    parts_.drop_vote(why);
    voter_.reset();
  }
  // Damage that the start meets puts the directory in quarantine.
  absl::Status StartOnce() {
    if (runs_.exchange(true)) return absl::OkStatus();
    absl::Status started = Start();
    if (started.ok()) return started;
    runs_ = false;
    return IsDamage(started) ? directory().EnterQuarantine(started) : started;
  }
  absl::Status Start() {
    const datadir::Identity identity = directory().identity();
    KDB_ASSIGN_OR_RETURN(std::unique_ptr<Member> member, parts_.start(identity));
    parts_.logger->info("member {} of {} of cluster {}", identity.self()->id(),
                        shard::GroupName(identity.birth->gid()), identity.birth->cluster_id());
    member_ = std::move(member);
    in_use_.Set(member_.get());
    parts_.started();
    return absl::OkStatus();
  }
  // Nobody uses it any more, and nobody will. nullptr: none ran.
  std::unique_ptr<Member> Take() {
    in_use_.Revoke();
    return std::move(member_);
  }
  void TellQuarantine() {
    const absl::Status why = directory().Quarantined();
    quarantined_.Set(1);
    parts_.logger->error("{}", std::string(why.message()));
    if (parts_.quarantined) parts_.quarantined(why);
  }

  const Parts parts_;
  obs::Gauge& quarantined_ = parts_.metrics.AddGauge(
      "kdb_quarantined", "1 if the data directory is damaged and its member is stopped");
  std::unique_ptr<Member> member_;  // the strand's, until closed
  Revocable<Member> in_use_;
  std::atomic<bool> runs_ = false;  // or is being started
  bool closed_ = false;             // the strand's
  std::atomic<bool> quarantining_ = false;
  std::unique_ptr<Member> voter_;  // the strand's; only while `member_` is null
  bool may_vote_ = true;           // the strand's
  // One birth, start or stop at a time, without a mutex held during I/O. Last: its tasks use all of
  // the above.
  std::unique_ptr<Executor> strand_ = NewThreadExecutor("member");
};

}  // namespace kdb::member

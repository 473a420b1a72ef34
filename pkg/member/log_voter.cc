#include "pkg/member/log_voter.h"

#include <chrono>
#include <utility>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/env/sealed_file.h"
#include "pkg/storage/system_record.h"

namespace kdb::member {
namespace {

constexpr uint8_t kVoteRecordVersion = 1;
constexpr std::chrono::hours kLifelongCordon{100 * 365 * 24};

std::string VoteRecordIn(const std::string& dir) { return dir + "/votes"; }

// Stands in for the damaged engine, which stays closed. Members that ask for a snapshot are
// refused.
class ClosedEngine final : public storage::Engine {
 public:
  absl::StatusOr<bool> Get(std::string_view, std::string*) const override { return Refusal(); }
  absl::StatusOr<bool> GetPersisted(std::string_view, std::string*) const override {
    return Refusal();
  }
  absl::Status Write(storage::WriteBatch&) override { return Refusal(); }
  absl::Status Flush() override { return Refusal(); }
  absl::Status Checkpoint(const std::string&) override { return Refusal(); }
  absl::StatusOr<std::unique_ptr<storage::Copy>> OpenCopy(const std::string&) const override {
    return Refusal();
  }
  uint64_t ApproximateBytes() const override { return 0; }
  uint64_t UnflushedRangeDeletes() const override { return 0; }

  // Only a state machine calls these.
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view,
                                                 std::string_view) const override {
    return Unreachable();
  }
  std::unique_ptr<storage::WriteBatch> NewBatch() override { return Unreachable(); }
  std::unique_ptr<storage::Snapshot> NewSnapshot() const override { return Unreachable(); }

 private:
  static absl::Status Refusal() { return absl::UnavailableError("this member's state is damaged"); }
  static std::nullptr_t Unreachable() {
    KDB_CHECK(false, "a log voter has no state");
    return nullptr;
  }
};

// Follows the log without executing it. The log is the only place that has these entries here, so
// it is never cut past the start.
class SkippingMachine final : public raftnode::StateMachine {
 public:
  SkippingMachine(raftnode::AppliedState start, const raftnode::Options& options)
      : persisted_(start.index),
        max_bytes_(options.log_hold_bytes),
        max_entries_(options.log_hold_entries),
        applied_(std::move(start)) {}

  raftnode::AppliedState applied() const override { return applied_; }
  absl::Status Apply(std::span<const raftnode::CommittedEntry> entries,
                     std::vector<Payload>* results) override {
    for (const raftnode::CommittedEntry& committed : entries) {
      bytes_ += raft::EntryBytes(committed.entry);
      if (bytes_ > max_bytes_ || committed.entry.index - persisted_ > max_entries_) {
        return absl::FailedPreconditionError(
            "its log has reached the limit of log retention (log-hold)");
      }
      applied_.index = committed.entry.index;
      applied_.term = committed.entry.term;
      if (committed.membership != nullptr) applied_.membership = *committed.membership;
      results->emplace_back();
    }
    return absl::OkStatus();
  }
  absl::StatusOr<raft::Index> PersistedIndex() const override { return persisted_; }
  absl::Status Flush() override { return absl::OkStatus(); }

 private:
  const raft::Index persisted_;
  const size_t max_bytes_;
  const uint64_t max_entries_;  // the log's index is in memory
  raftnode::AppliedState applied_;
  size_t bytes_ = 0;
};

class LogVoter final : public Replica {
 public:
  static absl::StatusOr<std::unique_ptr<Replica>> Start(const datadir::Identity& identity,
                                                        const raftnode::AppliedState& start,
                                                        const raftnode::Options& options,
                                                        ReplicaEnvironment env) {
    env.on_snapshot_needed = [fail = env.on_fatal](std::optional<raft::Index> index) {
      if (index) fail(absl::FailedPreconditionError("the leader no longer has the log it lacks"));
    };
    std::unique_ptr<LogVoter> voter(new LogVoter(identity, start, options, env));
    voter->OnMembership(start.membership);
    KDB_RETURN_IF_ERROR(voter->StartNode(options, *identity.birth, voter->machine_));
    voter->node().Cordon(kLifelongCordon);
    return voter;
  }
  ~LogVoter() override { StopNode(); }

  void ProposeHashReport(raftnode::ProposeDone done) override {
    done(absl::UnavailableError("this member's state is damaged"));
  }

 private:
  LogVoter(const datadir::Identity& identity, const raftnode::AppliedState& start,
           const raftnode::Options& options, const ReplicaEnvironment& env)
      : Replica(*identity.birth, identity.self()->id(), env, {.every = {}}, /*ready_lag=*/0),
        machine_(start, options) {}

  void ProposeHash(const std::optional<raft::StateHash>&, std::function<void(bool)> done) override {
    done(false);
  }
  // A cordon alone keeps the lead if the others' disks are full. But they could read and delete.
  void Look() override {
    if (node().Status().role != raft::Role::kLeader) return;
    node().TransferLeader(std::nullopt, [](const absl::Status&) {});  // the next look tries again
  }
  void OnPeerClock(raft::NodeId, int64_t, const raft::LogTimeReading&) override {}
  void OnFatal(const absl::Status& status) override { env_.on_fatal(status); }

  SkippingMachine machine_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<storage::Engine>> OpenNoEngine(const std::string& /*dir*/) {
  return std::make_unique<ClosedEngine>();
}

// A rescue replays the log from the state on disk, so the log must stay from there. If that record
// is itself damaged, no rescue can use the state, and the one in memory serves as well.
absl::Status KeepVote(FileSystem& fs, const std::string& dir, const storage::Engine& state) {
  absl::StatusOr<storage::SystemRecord> record = storage::ReadPersistedSystemRecord(state);
  if (!record.ok()) record = storage::ReadSystemRecord(state);
  KDB_RETURN_IF_ERROR(record.status());
  return WriteSealed(fs, VoteRecordIn(dir), kVoteRecordVersion,
                     storage::EncodeSystemRecord(*record));
}

absl::StatusOr<bool> DropVote(FileSystem& fs, const std::string& dir) {
  const absl::Status removed = fs.Remove(VoteRecordIn(dir));
  if (absl::IsNotFound(removed)) return false;
  KDB_RETURN_IF_ERROR(removed);
  KDB_RETURN_IF_ERROR(fs.SyncDir(dir));
  return true;
}

absl::StatusOr<std::unique_ptr<GroupMember>> StartLogVoter(const Options& options,
                                                           const datadir::Identity& identity,
                                                           const Services& services) {
  const absl::StatusOr<std::string> body =
      ReadSealed(services.fs, VoteRecordIn(options.data_dir), kVoteRecordVersion);
  if (absl::IsNotFound(body.status()) || !identity.birth.has_value()) return nullptr;
  KDB_RETURN_IF_ERROR(body.status());
  KDB_ASSIGN_OR_RETURN(const storage::SystemRecord record, storage::DecodeSystemRecord(*body));
  raftnode::AppliedState start{record.applied_index, record.applied_term,
                               raftnode::BirthMembership(*identity.birth)};
  if (start.index > 0) {
    KDB_ASSIGN_OR_RETURN(start.membership, raftnode::DecodeMembership(record.membership));
  }
  if (start.membership.conf.voters == std::vector{identity.self()->id()}) return nullptr;
  return GroupMember::Start(options, identity, services,
                            [&](const raftnode::Options& raft, const ReplicaEnvironment& env) {
                              return LogVoter::Start(identity, start, raft, env);
                            });
}

}  // namespace kdb::member

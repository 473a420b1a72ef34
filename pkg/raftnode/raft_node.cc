#include "pkg/raftnode/raft_node.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/datadir/identity.h"
#include "pkg/datadir/promises.h"
#include "pkg/raftnode/driver.h"
#include "pkg/raftnode/lease_time.h"
#include "pkg/raftnode/start_check.h"
#include "pkg/wal/recovery.h"

namespace kdb::raftnode {
namespace {

// Messages from peers that wait for the raft role. Beyond, appends are dropped: their senders try
// again.
constexpr size_t kMaxWaitingMessageBytes = 64 << 20;

size_t MessageBytes(const raft::Message& message) {
  size_t bytes = sizeof(message);
  for (const raft::Entry& e : message.entries) bytes += raft::EntryBytes(e);
  return bytes;
}

// A log that is made anew in place of a lost one would forget votes and acknowledged entries, so
// the first one leaves a note in the data directory before this member can give any.
absl::StatusOr<std::unique_ptr<wal::Wal>> OpenLog(const Options& options, FileSystem& fs,
                                                  bool accept_loss, wal::Recovered* recovered) {
  const datadir::Paths& paths = options.paths;
  KDB_RETURN_IF_ERROR(CreateDirs(fs, paths.log()));
  wal::Options wal = options.wal;
  wal.accept_lost_end = accept_loss;
  KDB_ASSIGN_OR_RETURN(wal.must_exist, datadir::LogWasCreated(fs, paths.dir));
  KDB_ASSIGN_OR_RETURN(auto log, wal::Wal::Open(fs, paths.log(), wal, recovered));
  if (!wal.must_exist) KDB_RETURN_IF_ERROR(datadir::NoteLogCreated(fs, paths.dir));
  return log;
}

// The state on disk may be minutes old, so the log must not add members after it.
absl::StatusOr<bool> MayAcceptLoss(const Options& options, FileSystem& fs, raft::NodeId id,
                                   const Membership& birth, const AppliedState& applied) {
  const raft::ConfState& conf =
      applied.membership.conf.voters.empty() ? birth.conf : applied.membership.conf;
  // The lost end may have promoted a learner.
  const bool alone = conf.voters == std::vector<raft::NodeId>{id} && conf.voters_outgoing.empty() &&
                     conf.learners.empty();
  if (!options.accept_data_loss || !alone) return false;
  KDB_RETURN_IF_ERROR(CreateDirs(fs, options.paths.log()));
  KDB_ASSIGN_OR_RETURN(const raft::Index added,
                       wal::LastAddedMember(fs, options.paths.log(), options.wal));
  return added <= applied.index;
}

// Opens what is left of the log. If the state has more, the log begins anew after the state.
absl::StatusOr<std::unique_ptr<wal::Wal>> OpenShortenedLog(const Options& options, FileSystem& fs,
                                                           const AppliedState& applied,
                                                           Observer& observer,
                                                           wal::Recovered* recovered) {
  KDB_ASSIGN_OR_RETURN(auto log, OpenLog(options, fs, /*accept_loss=*/true, recovered));
  if (!recovered->accepted_loss.empty()) observer.OnLossAccepted(recovered->accepted_loss);
  if (applied.index <= recovered->last_index) return log;
  observer.OnLossAccepted(
      fmt::format("the log ends with entry {}, but the state has applied all entries up to {}",
                  recovered->last_index, applied.index));
  const raft::HardState hard_state{.term = std::max(recovered->hard_state.term, applied.term),
                                   .commit = applied.index};
  KDB_RETURN_IF_ERROR(log->Reset(applied.index, applied.term, hard_state));
  log.reset();
  return OpenLog(options, fs, /*accept_loss=*/false, recovered);
}

// The time at which all promises of earlier runs are over, even if leases are off now. The note is
// written at each start, because a killed process may have left it unsynced.
absl::StatusOr<raft::Micros> RecallPromises(const Options& options, FileSystem& fs,
                                            const Clock& clock) {
  KDB_ASSIGN_OR_RETURN(const bool promised, datadir::MayHavePromised(fs, options.paths.dir));
  if (options.lease_reads) KDB_RETURN_IF_ERROR(datadir::NotePromises(fs, options.paths.dir));
  return promised ? LeaseTime(clock) + static_cast<raft::Micros>(kLongestPromise.count()) : 0;
}

// Whether the state machine could flush all that a start applies.
bool HasRoomToFlush(const Options& options, FileSystem& fs) {
  const absl::StatusOr<FileSystem::Space> space = fs.DiskSpace(options.paths.log());
  return space.ok() &&
         space->available_bytes >= options.flush_log_bytes + options.disk.min_free_bytes;
}

class DrivenRaftNode final : public RaftNode {
 public:
  DrivenRaftNode(const Driver::Parts& parts, std::unique_ptr<wal::Wal> log,
                 const wal::Recovered& recovered, const StartPoint& start, Random random)
      : clock_(parts.clock), driver_(parts, std::move(log), recovered, start, random) {
    driver_.Start();
  }

  void Propose(Payload data, ProposeDone done) override {
    AddProposal(std::move(data), nullptr, std::nullopt, std::move(done));
  }

  void ProposeInTerm(raft::Term term, Payload data, ProposeDone done) override {
    AddProposal(std::move(data), nullptr, term, std::move(done));
  }

  void ProposeConfChange(ConfProposal proposal, ProposeDone done) override {
    const raft::Term term = proposal.term;
    AddProposal({}, std::make_unique<ConfProposal>(std::move(proposal)), term, std::move(done));
  }

  void Read(ReadDone done) override {
    std::optional<Admission::Place> place = driver_.admission().TryEnter();
    driver_.mailbox().Add([&](Inbox& inbox) {
      if (place) {
        inbox.reads.push_back({std::move(done), *std::move(place)});
      } else {
        inbox.refused_reads.push_back(std::move(done));
      }
    });
  }

  void TransferLeader(std::optional<raft::NodeId> target,
                      absl::AnyInvocable<void(absl::Status)> done) override {
    driver_.mailbox().Add([&](Inbox& inbox) {
      inbox.transfers.push_back({target, std::move(done)});
    });
  }

  void Deliver(std::vector<raft::Message> messages) override {
    size_t dropped = 0;
    driver_.mailbox().Add([&](Inbox& inbox) {
      for (raft::Message& m : messages) {
        size_t bytes = MessageBytes(m);
        bool full = inbox.message_bytes + bytes > kMaxWaitingMessageBytes;
        if (full && m.type == raft::MessageType::kAppend) {
          ++dropped;
          continue;
        }
        inbox.message_bytes += bytes;
        inbox.messages.push_back(std::move(m));
      }
    });
    if (dropped > 0) driver_.metrics().received_dropped.Increment(static_cast<double>(dropped));
  }

  void ReportUnreachable(raft::NodeId peer) override {
    driver_.mailbox().Add([peer](Inbox& inbox) { inbox.unreachable.push_back(peer); });
  }

  void TellStateHash(const raft::StateHash& hash) override { driver_.TellStateHash(hash); }
  void TellDigest(const raft::MemberDigest& digest) override { driver_.TellDigest(digest); }

  void Cordon(Clock::Duration ttl) override { driver_.Cordon(ttl); }

  void ReadLog(raft::Index lo, raft::Index hi, size_t max_bytes, EntriesDone done) override {
    driver_.ReadLog(lo, hi, max_bytes, std::move(done));
  }
  void KeepLog(uint64_t reader, std::optional<raft::Index> after) override {
    driver_.KeepLog(reader, after);
  }

  raft::RaftStatus Status() const override { return driver_.Status(); }
  LogEnd End() const override { return driver_.End(); }

 private:
  void AddProposal(Payload data, std::unique_ptr<ConfProposal> change,
                   std::optional<raft::Term> term, ProposeDone done) {
    Admission& admission = driver_.admission();
    std::optional<Admission::Place> place = change ? admission.Enter() : admission.TryEnter();
    Clock::Duration now = clock_.Monotonic();
    driver_.mailbox().Add([&](Inbox& inbox) {
      if (place) {
        inbox.proposals.push_back(
            {std::move(data), std::move(change), term, std::move(done), now, *std::move(place)});
      } else {
        inbox.refused_proposals.push_back(std::move(done));
      }
    });
  }

  const Clock& clock_;
  Driver driver_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<RaftNode>> RaftNode::Start(
    const Options& options, raft::NodeId id, const Membership& birth, FileSystem& fs,
    Executors executors, StateMachine& machine, Transport& transport, Observer& observer,
    const Clock& clock, Random random, obs::Registry& metrics) {
  wal::Recovered recovered;
  KDB_ASSIGN_OR_RETURN(const bool accept_loss,
                       MayAcceptLoss(options, fs, id, birth, machine.applied()));
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<wal::Wal> log,
                       accept_loss
                           ? OpenShortenedLog(options, fs, machine.applied(), observer, &recovered)
                           : OpenLog(options, fs, /*accept_loss=*/false, &recovered));
  KDB_ASSIGN_OR_RETURN(StartPoint start,
                       CheckStart(*log, recovered, machine.applied(), birth, options.paths.log()));
  KDB_ASSIGN_OR_RETURN(start.initial.promised_until, RecallPromises(options, fs, clock));
  // A rescue needs a checkpoint, which flushes first and must have an entry. The rescue takes the
  // rest from the log.
  if (options.fenced && !HasRoomToFlush(options, fs)) {
    raft::Index& commit = start.initial.hard_state.commit;
    commit = std::min(commit, std::max<raft::Index>(start.initial.applied, 1));
  }
  if (recovered.dropped_tail_bytes > 0) observer.OnTornTail(recovered.dropped_tail_bytes);
  return std::make_unique<DrivenRaftNode>(
      Driver::Parts{options, id, fs, executors, machine, transport, observer, clock, metrics},
      std::move(log), recovered, start, random);
}

}  // namespace kdb::raftnode

#include "pkg/hashcheck/hash_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/hashcheck/scan_pace.h"
#include "pkg/raft/quorum.h"

namespace kdb::hashcheck {

HashCheck::HashCheck(const HashCheckOptions& options, Executor& executor, const Clock& clock,
                     obs::Logger logger, obs::Registry& metrics, Links links)
    : options_(options),
      clock_(clock),
      logger_(std::move(logger)),
      links_(std::move(links)),
      agreed_(metrics.AddCounter("kdb_hash_checks_total",
                                 "Hash checks in which this replica agreed with a quorum")),
      cycles_(metrics.AddCounter("kdb_hash_cycles_total",
                                 "Hash checks in which this replica reached the end of its state")),
      undecided_(metrics.AddCounter("kdb_hash_checks_undecided_total",
                                    "On the leader: hash checks in which no quorum agreed")),
      checked_index_(metrics.AddGauge(
          "kdb_hash_checked_index",
          "Index of the last log entry at which a hash check found its range correct here")),
      last_end_(clock.Monotonic()),
      report_(executor, options.bytes_per_second),
      role_(executor) {}

void HashCheck::Stop() {
  role_.Close();
  report_.Stop();
}

void HashCheck::OnReportPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) {
  report_.Begin(index, std::move(snapshot));
}

void HashCheck::OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) {
  auto scan = std::make_shared<Scan>(Scan{index, std::move(snapshot), clock_.Monotonic()});
  std::shared_ptr<Scan> older;
  {
    MutexLock lock(mu_);
    next_start_.reset();
    if (!room_) return;
    older = std::exchange(scan_, scan);
  }
  role_.Post([this, scan] { Begin(scan); });
}

void HashCheck::Begin(const std::shared_ptr<Scan>& scan) {
  const absl::StatusOr<HashRange> range = ReadHashRange(*scan->snapshot);
  if (!range.ok()) return GiveUp(*scan, range.status());
  scan->hasher = StateHasher(*range);
  Step(scan);
}

void HashCheck::SetRoom(bool room) {
  report_.SetRoom(room);
  std::shared_ptr<Scan> ended;  // its snapshot goes with its next step
  {
    MutexLock lock(mu_);
    room_ = room;
    if (room || scan_ == nullptr) return;
    ended = std::exchange(scan_, nullptr);
    last_end_ = clock_.Monotonic();
  }
  logger_->info("stopped the hash check of log entry {} early: the disk is filling up",
                ended->index);
}

void HashCheck::Step(const std::shared_ptr<Scan>& scan) {
  {
    MutexLock lock(mu_);
    if (scan_ != scan) return;
  }
  absl::StatusOr<size_t> bytes = scan->hasher.Step(*scan->snapshot, kStepBytes);
  if (!bytes.ok()) return GiveUp(*scan, bytes.status());
  if (scan->hasher.done()) return Finish(*scan);
  role_.PostAfter(Pause(*bytes, options_.bytes_per_second), [this, scan] { Step(scan); });
}

void HashCheck::Finish(const Scan& scan) {
  const raft::StateHash own{.index = scan.index, .digest = scan.hasher.digest()};
  absl::Status judged;
  {
    MutexLock lock(mu_);
    if (scan_.get() == &scan) {
      scan_.reset();
      next_start_ = scan.hasher.next_start();
    }
    if (scan.hasher.next_start().empty()) cycles_.Increment();
    last_end_ = clock_.Monotonic();
    scan_time_ = last_end_ - scan.began;
    own_ = own;
    judged = CompareLocked();
  }
  if (!judged.ok()) links_.on_damage(judged);
}

void HashCheck::GiveUp(const Scan& scan, const absl::Status& why) {
  if (!absl::IsUnavailable(why)) return links_.on_damage(WithContext("hashing the state", why));
  // The process is out of descriptors or memory: the disk is whole, and the next check may go well.
  {
    MutexLock lock(mu_);
    if (scan_.get() == &scan) scan_.reset();
    last_end_ = clock_.Monotonic();
  }
  logger_->warn("stopped the hash check of log entry {} early: {}", scan.index,
                std::string(why.message()));
}

void HashCheck::OnHashVerdict(const raft::StateHash& verdict) {
  absl::Status judged;
  {
    MutexLock lock(mu_);
    verdict_ = verdict;
    judged_ = std::max(judged_, verdict.index);
    judged = CompareLocked();
  }
  if (!judged.ok()) links_.on_damage(judged);
}

absl::Status HashCheck::CompareLocked() {
  if (verdict_.index == 0 || verdict_.index != own_.index) return absl::OkStatus();
  if (verdict_ == own_) {
    agreed_.Increment();
    checked_index_.Set(static_cast<double>(own_.index));
    return absl::OkStatus();
  }
  return DamageError(
      fmt::format("the group's hash check: as of log entry {}, the state hashes to {:016x} here, "
                  "but to {:016x} on a majority of the members",
                  own_.index, own_.digest, verdict_.digest));
}

raft::StateHash HashCheck::Newest() {
  MutexLock lock(mu_);
  return own_;
}

void HashCheck::OnPeerHash(raft::NodeId peer, const raft::StateHash& hash) {
  MutexLock lock(mu_);
  peers_[peer] = hash;
}

void HashCheck::StopLeading() {
  MutexLock lock(mu_);
  peers_.clear();
}

void HashCheck::Lead(const raft::RaftStatus& status) {
  if (options_.every.count() == 0) return;
  std::optional<raft::StateHash> verdict;
  {
    MutexLock lock(mu_);
    if (proposing_) return;
    verdict = JudgeLocked(status);
    const bool open = own_.index > judged_;
    const bool due = room_ && scan_ == nullptr && clock_.Monotonic() - last_end_ >= PauseLocked();
    if (!verdict && !due) return;
    if (!verdict && open && DifferLocked()) GiveUpLocked();  // the next check takes its place
    if (!verdict && open) next_start_.reset();               // no quorum has judged this range
    proposing_ = true;
  }
  auto done = [this](bool) {
    MutexLock lock(mu_);
    proposing_ = false;
  };
  links_.propose(verdict, done);
}

Clock::Duration HashCheck::PauseLocked() const {
  const bool in_cycle = next_start_ && !next_start_->empty();
  const Clock::Duration rest =
      in_cycle ? kRestFactor * scan_time_ : Clock::Duration(options_.every);
  if (own_.index <= judged_) return rest;
  // The check is open. The others may be slower, and their hashes come a look or two later.
  return std::max<Clock::Duration>({rest, options_.every, 3 * kLookEvery});
}

absl::StatusOr<HashRange> HashCheck::NextRange(const storage::Reader& state) {
  KDB_ASSIGN_OR_RETURN(const HashRange newest, ReadHashRange(state));
  MutexLock lock(mu_);
  return HashRange{.start = next_start_.value_or(newest.start), .bytes = options_.range_bytes};
}

// Of the newest point that this leader has hashed itself.
std::optional<raft::StateHash> HashCheck::JudgeLocked(const raft::RaftStatus& status) {
  if (own_.index <= judged_) return std::nullopt;
  std::map<raft::NodeId, uint64_t> known = {{status.id, own_.digest}};
  std::set<uint64_t> digests = {own_.digest};
  for (const auto& [id, hash] : peers_) {
    if (hash.index != own_.index) continue;
    known.emplace(id, hash.digest);
    digests.insert(hash.digest);
  }
  bool may_win = false;
  for (uint64_t digest : digests) {
    const raft::VoteResult result =
        raft::QuorumVote(status.conf, [&](raft::NodeId id) -> std::optional<bool> {
          auto it = known.find(id);
          return it == known.end() ? std::nullopt : std::optional(it->second == digest);
        });
    if (result == raft::VoteResult::kWon) return raft::StateHash{own_.index, digest};
    may_win |= result == raft::VoteResult::kPending;
  }
  if (!may_win) GiveUpLocked();
  return std::nullopt;
}

bool HashCheck::DifferLocked() const {
  return std::any_of(peers_.begin(), peers_.end(), [own = own_](const auto& peer) {
    return peer.second.index == own.index && peer.second.digest != own.digest;
  });
}

void HashCheck::GiveUpLocked() {
  judged_ = own_.index;
  next_start_.reset();  // the range is repeated, so the alert lasts as long as the difference
  undecided_.Increment();
  logger_->error(
      "the group's hash check: as of log entry {}, the members' states differ and no majority "
      "agrees; cannot tell which one is correct",
      own_.index);
}

}  // namespace kdb::hashcheck

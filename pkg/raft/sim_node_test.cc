#include "pkg/raft/sim_node_test.h"

#include <utility>

namespace kdb::raft {

SimNode::SimNode(const Config& config, const Initial& initial, MemoryLog log, uint64_t seed,
                 GroupInvariants* group)
    : config_(config),
      group_(*group),
      durable_log_(std::move(log)),
      durable_(initial.hard_state),
      applied_(initial.applied),
      conf_(initial.conf) {
  Start(seed);
}

void SimNode::Start(uint64_t seed) {
  raft_.reset();
  log_ = durable_log_;
  writes_.clear();
  unapplied_.clear();
  const Initial initial{durable_, conf_, applied_, time_ + config_.lease_promise};
  raft_ = std::make_unique<Raft>(config_, initial, log_, Random(seed));
  raft_->SetTime(time_);
  invariants_.emplace(config_);
  Observe();
}

void SimNode::Crash(uint64_t seed) { Start(seed); }

void SimNode::LoseAbove(Index index, uint64_t seed) {
  durable_log_.Truncate(index);
  durable_.commit = std::min(durable_.commit, index);
  KDB_CHECK(applied_ <= index, "such a replica does not start (design 3)");
  Start(seed);
}

Ready SimNode::Take() {
  Ready r = raft_->TakeReady();
  log_.Append(r.entries);
  if (!r.entries.empty()) {
    group_.Appended(*log_.TermAt(r.entries.front().index - 1), r.entries);
  }
  writes_.push_back({r.seq, r.hard_state, r.entries, r.messages_after_persist});
  group_.Committed(id(), raft_->term(), r.committed);
  for (const Entry& e : r.committed) {
    // Committed entries are durable already.
    KDB_CHECK(durable_log_.TermAt(e.index) == e.term, "node {} applies {} before it is durable",
              id(), e.index);
    ConfChange change;
    if (e.type == EntryType::kConfChange) {
      KDB_CHECK(DecodeConfChange(e.data.view(), &change));
      raft_->ApplyConfChange(change);
    }
    unapplied_.emplace_back(e.index, raft_->Status().conf);
  }
  Observe();
  if (!hold_apply) Apply();
  return r;
}

std::vector<Message> SimNode::PersistNext() {
  Write w = std::move(writes_.front());
  writes_.pop_front();
  durable_log_.Append(w.entries);
  if (w.hard_state.has_value()) durable_ = *w.hard_state;
  raft_->Persisted(w.seq);
  Observe();
  return std::move(w.messages);
}

void SimNode::Apply() {
  for (auto& [index, conf] : std::exchange(unapplied_, {})) {
    KDB_CHECK(index == applied_ + 1, "node {} applies {} after {}", id(), index, applied_);
    conf_ = std::move(conf);
    applied_ = index;
    raft_->Applied(applied_);
  }
  Observe();
}

bool SimNode::Install(const Copy& copy, uint64_t seed) {
  const SnapshotMeta& at = copy.at;
  if (at.index <= raft_->Status().commit) return false;
  if (log_.TermAt(at.index) == at.term) return false;
  durable_log_.Reset(at.index, at.term);
  if (durable_.term < at.term) durable_ = {.term = at.term};
  durable_.commit = applied_ = at.index;
  conf_ = copy.conf;
  Start(seed);
  return true;
}

void SimNode::Observe() {
  const RaftStatus status = raft_->Status();
  invariants_->Check(status);
  group_.Observed(status, [this](Index i) { return log_.TermAt(i); });
}

}  // namespace kdb::raft

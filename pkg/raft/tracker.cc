#include "pkg/raft/tracker.h"

#include <algorithm>
#include <limits>

#include "pkg/base/mutant.h"
#include "pkg/raft/conf_change.h"

namespace kdb::raft {

Tracker::Tracker(const Config& config, ConfState conf) : config_(config), conf_(std::move(conf)) {
  Rebuild(1, false);
}

void Tracker::SetConf(ConfState conf, Index next) {
  conf_ = std::move(conf);
  Rebuild(next, true);
}

void Tracker::Reset(Index next) { Rebuild(next, false); }

void Tracker::Rebuild(Index next, bool keep) {
  std::vector<Progress> members;
  for (NodeId id : Members(conf_)) {
    Progress* known = keep ? Find(id) : nullptr;
    if (known != nullptr) {
      members.push_back(std::move(*known));
    } else {
      members.emplace_back(id, next, config_);
      members.back().recent_active = keep;
    }
    members.back().learner = IsLearner(conf_, id);
  }
  members_ = std::move(members);
}

Progress* Tracker::Find(NodeId id) { return const_cast<Progress*>(std::as_const(*this).Find(id)); }

const Progress* Tracker::Find(NodeId id) const {
  for (const Progress& p : members_) {
    if (p.id() == id) return &p;
  }
  return nullptr;
}

Index Tracker::CommittedIndex() const {
  auto durable = [this](NodeId id) { return Find(id)->counted(); };
  if (KDB_MUTANT(learner_counts)) return MajorityValue(Members(conf_), durable);
  return QuorumValue(conf_, durable);
}

uint64_t Tracker::ConfirmedRound(NodeId self) const {
  return QuorumValue(conf_, [this, self](NodeId id) {
    bool confirms_all = id == self || KDB_MUTANT(read_without_quorum);
    return confirms_all ? std::numeric_limits<uint64_t>::max() : Find(id)->counted_round();
  });
}

// A member that lost data may have lost the note of its promises, too.
Micros Tracker::PromisedUntil(NodeId self) const {
  const auto until = [this, self](NodeId id) -> Micros {
    if (id == self) return std::numeric_limits<Micros>::max();
    return Find(id)->suspect() ? 0 : Find(id)->promised_until;
  };
  if (KDB_MUTANT(learner_gives_lease)) return MajorityValue(Members(conf_), until);
  return QuorumValue(conf_, until);
}

std::vector<NodeId> Tracker::FirstQuorum(NodeId self, std::vector<NodeId> voters) const {
  for (auto end = voters.begin(); end != voters.end();) {
    ++end;
    const VoteResult result = QuorumVote(conf_, [&](NodeId id) {
      return std::optional<bool>(id == self || std::find(voters.begin(), end, id) != end);
    });
    if (result != VoteResult::kWon) continue;
    voters.erase(end, voters.end());
    return voters;
  }
  return {};
}

std::vector<NodeId> Tracker::QuorumWith(NodeId self, uint64_t round) const {
  std::vector<NodeId> voters;
  for (const Progress& p : members_) {
    const bool answers = round > 0 && p.counted_round() >= round && !p.unreachable;
    if (p.id() != self && !p.learner && answers) voters.push_back(p.id());
  }
  return FirstQuorum(self, std::move(voters));
}

std::vector<NodeId> Tracker::QuickestQuorumWith(NodeId self) const {
  std::vector<NodeId> voters;
  for (const Progress& p : members_) {
    const bool stores = p.state() == ProgressState::kReplicate && !p.suspect() && !p.disk_full;
    if (p.id() != self && !p.learner && stores) voters.push_back(p.id());
  }
  std::sort(voters.begin(), voters.end(), [this](NodeId left, NodeId right) {
    const Progress &a = *Find(left), &b = *Find(right);
    return a.match() != b.match() ? a.match() > b.match() : a.ack_order < b.ack_order;
  });
  return FirstQuorum(self, std::move(voters));
}

bool Tracker::QuorumWithout(NodeId self, absl::FunctionRef<bool(const Progress&)> test) const {
  const VoteResult result = QuorumVote(conf_, [&](NodeId id) {
    const Progress& p = *Find(id);
    return std::optional<bool>(id != self && p.heard_lately() && !p.suspect() && test(p));
  });
  return result == VoteResult::kWon;
}

bool Tracker::TakeQuorumActive(NodeId self) {
  VoteResult active = QuorumVote(conf_, [this, self](NodeId id) {
    return std::optional<bool>(id == self || Find(id)->recent_active);
  });
  for (Progress& p : members_) {
    p.active_before = p.recent_active;
    p.recent_active = p.id() == self;
  }
  return active == VoteResult::kWon;
}

void Tracker::RecordVote(NodeId id, bool granted) {
  for (const auto& vote : votes_) {
    if (vote.first == id) return;
  }
  votes_.emplace_back(id, granted);
}

VoteResult Tracker::Tally() const {
  return QuorumVote(conf_, [this](NodeId id) -> std::optional<bool> {
    for (const auto& vote : votes_) {
      if (vote.first == id) return vote.second;
    }
    return std::nullopt;
  });
}

}  // namespace kdb::raft

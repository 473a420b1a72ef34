#include "pkg/hashcheck/digest_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/raft/quorum.h"

namespace kdb::hashcheck {

DigestCheck::DigestCheck(const Options& options, const Clock& clock, obs::Logger logger,
                         obs::Registry& metrics, Links links)
    : options_(options),
      clock_(clock),
      logger_(std::move(logger)),
      links_(std::move(links)),
      checked_index_(metrics.AddGauge(
          "kdb_digest_checked_index",
          "On the leader: index of the log entry up to which all members gave the same results")),
      suspect_index_(metrics.AddGauge(
          "kdb_digest_first_suspect_index",
          "First log entry whose result may differ between the replicas; 0: none differs")),
      last_check_(clock.Monotonic()) {
  checked_index_.Set(0);
  suspect_index_.Set(0);
}

void DigestCheck::OnDigestPoint(const raft::StateHash& point) {
  MutexLock lock(mu_);
  // After a failed write, the entries are applied again.
  while (!points_.empty() && points_.back().own.index >= point.index) points_.pop_back();
  if (points_.size() == kMaxPoints) points_.pop_front();
  points_.push_back({.own = point, .votes = {{options_.self, point.digest}}});
}

void DigestCheck::OnDigestsAgreed(raft::Index index) {
  MutexLock lock(mu_);
  logged_agreed_ = index;
}

void DigestCheck::OnDigestVerdict(const DigestVerdict& verdict) {
  if (verdict.member != options_.self) return;
  uint64_t own = 0;
  {
    MutexLock lock(mu_);
    // A member that has restarted since may lack the point. The next check decides then.
    const Point* point = FindLocked(verdict.agreed.index);
    if (point == nullptr || point->own == verdict.agreed || convicted_) return;
    own = point->own.digest;
    convicted_ = true;
    suspect_index_.Set(static_cast<double>(verdict.first_suspect));
  }
  links_.on_damage(DamageError(fmt::format(
      "the group's digest check: as of log entry {}, the digest of all results is {:016x} here, "
      "but {:016x} on a majority of the members; the first entry that may differ is {}",
      verdict.agreed.index, own, verdict.agreed.digest, verdict.first_suspect)));
}

raft::MemberDigest DigestCheck::Own() {
  MutexLock lock(mu_);
  return OwnLocked();
}

raft::MemberDigest DigestCheck::OwnLocked() const {
  return {.run = options_.run,
          .started_at = options_.started_at,
          .point = points_.empty() ? raft::StateHash() : points_.back().own};
}

DigestCheck::Point* DigestCheck::FindLocked(raft::Index index) {
  const auto it = std::partition_point(points_.begin(), points_.end(),
                                       [index](const Point& p) { return p.own.index < index; });
  return it != points_.end() && it->own.index == index ? &*it : nullptr;
}

void DigestCheck::OnPeerDigest(raft::NodeId peer, const raft::MemberDigest& digest) {
  MutexLock lock(mu_);
  NoteLocked(peer, digest);
}

void DigestCheck::NoteLocked(raft::NodeId id, const raft::MemberDigest& digest) {
  Member& member = members_.try_emplace(id, Member{.agreed = logged_agreed_}).first->second;
  if (member.told.run != digest.run) {
    // It applies the entries after its stored state again, and may get other results this time.
    member = Member{.agreed = std::min(member.agreed, digest.started_at)};
  }
  member.told = digest;
  if (Point* point = FindLocked(digest.point.index)) point->votes[id] = digest.point.digest;
}

void DigestCheck::Look(const raft::RaftStatus& status) {
  std::vector<std::string> lines;
  std::optional<DigestVerdict> verdict;
  std::optional<raft::Index> check;
  {
    MutexLock lock(mu_);
    if (status.role != raft::Role::kLeader) return StopLeadingLocked();
    NoteLocked(options_.self, OwnLocked());
    FollowMembersLocked(status.conf);
    const Findings findings = CompareLocked(status.conf);
    lines = ReportLocked(findings);
    if (!proposing_) {
      verdict = NextVerdictLocked(findings);
      if (!verdict && TakeCheckLocked(status.applied)) check = AllAgreedLocked();
      proposing_ = verdict || check;
    }
  }
  for (const std::string& line : lines) logger_->error("the group's digest check: {}", line);
  if (verdict) {
    links_.propose_verdict(*verdict,
                           [this, verdict](bool ok) { OnProposed(ok ? verdict : std::nullopt); });
  }
  if (!check) return;
  links_.propose_check(*check, [this](bool applied) {
    if (!applied) {
      // A member that has just started still needs its check.
      MutexLock lock(mu_);
      for (auto& member : members_) member.second.asked = false;
    }
    OnProposed(std::nullopt);
  });
}

void DigestCheck::OnProposed(const std::optional<DigestVerdict>& logged) {
  MutexLock lock(mu_);
  proposing_ = false;
  if (!logged) return;
  const auto member = members_.find(logged->member);
  if (member != members_.end()) member->second.accused = logged->agreed.index;
}

void DigestCheck::StopLeadingLocked() {
  members_.clear();
  disputed_since_.reset();
  dispute_reported_ = false;
  checked_index_.Set(0);
  if (!convicted_) suspect_index_.Set(0);
}

void DigestCheck::FollowMembersLocked(const raft::ConfState& conf) {
  std::set<raft::NodeId> ids = {options_.self};
  for (const auto* part : {&conf.voters, &conf.voters_outgoing, &conf.learners}) {
    ids.insert(part->begin(), part->end());
  }
  std::erase_if(members_, [&ids](const auto& member) { return !ids.contains(member.first); });
  for (const raft::NodeId id : ids) members_.try_emplace(id, Member{.agreed = logged_agreed_});
}

std::optional<uint64_t> DigestCheck::QuorumDigestLocked(const Point& point,
                                                        const raft::ConfState& conf) {
  // A digest that was right at a later check was right at this one, too.
  if (point.own.index <= confirmed_) return point.own.digest;
  for (const auto& candidate : point.votes) {
    const auto agrees = [&](raft::NodeId id) -> std::optional<bool> {
      const auto vote = point.votes.find(id);
      return vote != point.votes.end() && vote->second == candidate.second;
    };
    if (raft::QuorumVote(conf, agrees) != raft::VoteResult::kWon) continue;
    if (candidate.second == point.own.digest) confirmed_ = point.own.index;
    return candidate.second;
  }
  return std::nullopt;
}

// Compares each member at the newest check that it has sent, and the leader at all of those.
DigestCheck::Findings DigestCheck::CompareLocked(const raft::ConfState& conf) {
  std::set<raft::Index, std::greater<>> newest_first;
  for (const auto& member : members_) newest_first.insert(member.second.told.point.index);
  Findings findings;
  for (const raft::Index index : newest_first) {
    const Point* point = FindLocked(index);
    if (point == nullptr) continue;
    const std::optional<uint64_t> right = QuorumDigestLocked(*point, conf);
    for (auto& [id, member] : members_) {
      const raft::StateHash& has = id == options_.self ? point->own : member.told.point;
      if (has.index != index) continue;
      if (right == has.digest) {
        member.agreed = std::max(member.agreed, index);
      } else if (right) {
        findings.outvoted.try_emplace(id, raft::StateHash{.index = index, .digest = *right});
      } else if (has != point->own) {
        findings.disputed.push_back(id);
      }
    }
  }
  // An older check may still be open although a newer one has shown the leader to be wrong.
  if (findings.outvoted.contains(options_.self)) findings.disputed.clear();
  return findings;
}

std::vector<std::string> DigestCheck::ReportLocked(const Findings& findings) {
  std::vector<std::string> lines;
  std::set<raft::Index> suspects;
  for (const auto& [id, right] : findings.outvoted) {
    Member& member = members_.at(id);
    suspects.insert(member.agreed + 1);
    if (std::exchange(member.reported, true)) continue;
    lines.push_back(fmt::format(
        "as of log entry {}, the results of member {} differ from those of a majority; the first "
        "entry that may differ is {}{}",
        right.index, id, member.agreed + 1,
        options_.verdicts ? "" : ". It stays in service because hash-check is 0s"));
  }
  if (findings.disputed.empty()) {
    disputed_since_.reset();
    dispute_reported_ = false;
  } else {
    raft::Index agreed = members_.at(options_.self).agreed;
    for (const raft::NodeId id : findings.disputed) {
      agreed = std::min(agreed, members_.at(id).agreed);
    }
    suspects.insert(agreed + 1);
    const Clock::Duration now = clock_.Monotonic();
    if (!disputed_since_) disputed_since_ = now;
    if (now - *disputed_since_ >= kPatience && !std::exchange(dispute_reported_, true)) {
      lines.push_back(fmt::format(
          "the results of member {} differ from the leader's and no majority agrees; cannot tell "
          "which one is correct; the first entry that may differ is {}",
          fmt::join(findings.disputed, " and member "), agreed + 1));
    }
  }
  checked_index_.Set(static_cast<double>(AllAgreedLocked()));
  if (!convicted_)
    suspect_index_.Set(suspects.empty() ? 0 : static_cast<double>(*suspects.begin()));
  return lines;
}

std::optional<DigestVerdict> DigestCheck::NextVerdictLocked(const Findings& findings) {
  if (!options_.verdicts) return std::nullopt;
  for (const auto& [id, right] : findings.outvoted) {
    const Member& member = members_.at(id);
    if (member.accused >= right.index) continue;
    return DigestVerdict{.agreed = right, .first_suspect = member.agreed + 1, .member = id};
  }
  return std::nullopt;
}

bool DigestCheck::TakeCheckLocked(raft::Index applied) {
  const Clock::Duration now = clock_.Monotonic();
  // Half a look of slack keeps the rate at one check in kCheckEvery.
  if (members_.size() < 2 || now - last_check_ < kCheckEvery - kLookEvery / 2) return false;
  // A member that has just started has no digest to send. It gets one check, even in an idle group.
  const bool newcomer = std::any_of(members_.begin(), members_.end(), [](const auto& entry) {
    const Member& member = entry.second;
    return member.told.run != 0 && member.told.point.index == 0 && !member.asked;
  });
  if (applied <= OwnLocked().point.index && !newcomer) return false;
  for (auto& member : members_) member.second.asked = true;
  last_check_ = now;
  return true;
}

raft::Index DigestCheck::AllAgreedLocked() const {
  raft::Index agreed = members_.at(options_.self).agreed;
  for (const auto& member : members_) agreed = std::min(agreed, member.second.agreed);
  return agreed;
}

}  // namespace kdb::hashcheck

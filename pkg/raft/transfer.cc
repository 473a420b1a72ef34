// Transfer of leadership to a named member (3.10), and when a leader gives up by itself.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "pkg/base/mutant.h"
#include "pkg/raft/conf_change.h"
#include "pkg/raft/core.h"

namespace kdb::raft {
namespace {

// Mostly over in a moment, so callers may try again by themselves.
constexpr std::string_view kUnfit =
    "node {} has just started, has a disk that stalls, or has a change of members to apply first: "
    "try again later";

}  // namespace

// Nothing is proposed during a transfer: a target that could not take over at once would cost the
// group's clients an election timeout for nothing.
std::string_view Core::TransferRefusal(const Progress& to) const {
  const ConfState& conf = tracker_.conf();
  if (!IsVoter(conf, to.id())) return "node {} is a learner: it may lead once it votes";
  if (!StaysVoter(conf, to.id())) return "node {} is being removed";
  if (to.suspect()) return "node {} lost data that it acknowledged: replace it";
  if (to.unfit) return kUnfit;
  if (to.cordoned) return "node {} is cordoned: lift its cordon first";
  if (to.unreachable) return "node {} cannot be reached: start it first";
  if (to.vitals && to.vitals->sickness == Sickness::kStuck && !KDB_MUTANT(sick_member_succeeds)) {
    return "node {} is stuck: it applies no entries; check its disk";
  }
  // A leader of less than an election timeout knows too little to tell.
  if (!settled_ && to.match() == 0) return "";
  if (!to.heard_lately()) return "node {} was not heard of lately: see that it runs and is reached";
  if (to.stuck()) return "node {} makes no progress: it has {} of {} entries; see its log";
  if (to.state() == ProgressState::kSnapshot ||
      log_.last() - to.match() > config_.max_transfer_lag) {
    return "node {} lags: it has {} of {} entries; try again when it has caught up";
  }
  return "";
}

absl::Status Core::TransferLeader(NodeId target) {
  auto refuse = [](const std::string& why) { return absl::FailedPreconditionError(why); };
  if (role_ != Role::kLeader) return refuse("not the leader");
  if (target == config_.id) return refuse(fmt::format("node {} leads already", target));
  const Progress* to = tracker_.Find(target);
  if (to == nullptr) {
    std::vector<NodeId> ids;
    for (const Progress& p : tracker_.members()) ids.push_back(p.id());
    return refuse(
        fmt::format("node {} is no member: the members are {}", target, fmt::join(ids, ",")));
  }
  if (transferee_ == target) return absl::OkStatus();
  if (std::string_view why = TransferRefusal(*to); !why.empty()) {
    const std::string text = fmt::format(fmt::runtime(why), target, to->match(), log_.last());
    return why == kUnfit ? absl::UnavailableError(text) : refuse(text);
  }
  if (transferee_ != kNoNode) {
    return refuse(fmt::format("leadership is being handed to node {} already", transferee_));
  }
  BeginTransfer(*to);
  return absl::OkStatus();
}

void Core::BeginTransfer(const Progress& to) {
  transferee_ = to.id();
  transfer_elapsed_ = 0;
  GiveUpLease();
  SendToAll();
  MaybeFinishTransfer(to);
}

const Progress* Core::Successor() const {
  return SuccessorAmong([](const Progress&) { return true; });
}

// Who did not answer yet may be cordoned, or have no room.
const Progress* Core::SuccessorAmong(absl::FunctionRef<bool(const Progress&)> test) const {
  auto rank = [](const Progress& p) {
    const Vitals vitals = p.vitals && !KDB_MUTANT(sick_member_succeeds) ? *p.vitals : Vitals{};
    return std::tuple(p.match() != 0, !p.disk_full, vitals.sickness == Sickness::kNone,
                      vitals.yielded_ms == 0, p.match());
  };
  const Progress* best = nullptr;
  for (const Progress& p : tracker_.members()) {
    if (p.id() == config_.id || !test(p) || !TransferRefusal(p).empty()) continue;
    if (best == nullptr || rank(p) > rank(*best)) best = &p;
  }
  return best;
}

Vitals Core::BestBeside(NodeId member) const {
  Vitals best = kNoPeer;
  const auto add = [&best](const Vitals& vitals) {
    best.applied = std::max(best.applied, vitals.applied);
    best.delay.ms = std::min(best.delay.ms, vitals.delay.ms);
  };
  if (member != config_.id) add(health_.vitals());
  for (const Progress& p : tracker_.members()) {
    if (p.id() != member && p.vitals && TransferRefusal(p).empty()) add(*p.vitals);
  }
  return best;
}

// A follower that has acknowledged entries, but has no recent vitals, counts as quicker.
bool Core::MaybeStepDown() {
  const auto quicker = [this](const Progress& p) {
    if (!p.vitals) return p.match() != 0;
    return health_.IsFarSlowerThan(p.vitals->delay.ms) || KDB_MUTANT(stall_ignores_peers);
  };
  const bool stalled = stalled_ && !KDB_MUTANT(stalled_leader_stays) &&
                       (disk_full_ || tracker_.QuorumWithout(config_.id, quicker));
  if (!stalled && !health_.IsCutOff()) return false;
  health_.NoteYield();
  stepped_down_in_ = term_;
  BecomeFollower(term_, kNoNode);
  return true;
}

void Core::HandOverSoon() {
  hand_over_at_ = now_;
  if (role_ == Role::kLeader) MaybeHandOver();
}

// Once a majority follows: before that, nobody is known to be there.
void Core::MaybeHandOver() {
  if (now_ < hand_over_at_ || transferee_ != kNoNode || !CommittedInTerm()) return;
  // A successor without room would hand back to a slow member that has room.
  const bool needs_room = !disk_full_ && health_.vitals().sickness != Sickness::kStuck;
  const Progress* healthier = SuccessorAmong([&](const Progress& p) {
    return p.vitals && health_.ShouldYieldTo(*p.vitals) && !(needs_room && p.disk_full);
  });
  const Progress* successor = healthier != nullptr ? healthier : PlannedSuccessor();
  if (successor == nullptr || successor->match() == 0) return;
  if (healthier != nullptr) health_.NoteYield();
  hand_over_at_ = now_ + static_cast<uint64_t>(kHandOverPause * config_.election_ticks);
  BeginTransfer(*successor);
}

const Progress* Core::PlannedSuccessor() const {
  if (!ShallNotLead() && !disk_full_) return nullptr;
  // A cordon is not worth the writes that a leader without room refuses.
  const bool may_be_full = !StaysVoter(tracker_.conf(), config_.id) || (cordoned_ && disk_full_);
  return SuccessorAmong([&](const Progress& p) { return may_be_full || !p.disk_full; });
}

void Core::MaybeFinishTransfer(const Progress& from) {
  if (from.id() != transferee_ || from.match() != log_.last()) return;
  Message m = To(transferee_, MessageType::kTransferTo);
  if (config_.lease_promise != 0) m.lease_stamp = lease_given_up_;
  m.vitals = health_.vitals();
  outbox_.Send(std::move(m));
}

void Core::TickTransfer() {
  if (transferee_ != kNoNode && ++transfer_elapsed_ >= config_.election_ticks) {
    transferee_ = kNoNode;
  }
}

}  // namespace kdb::raft

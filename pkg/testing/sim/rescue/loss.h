// Takes the majority from one shard group, and may bring it back at some step of the rescue.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/member_changes.h"

namespace kdb::sim {

// Counts the cases that a run has met (Report::rescues).
using Cases = std::map<std::string, uint64_t>;

// Not thread-safe.
class Loss {
 public:
  enum Stage { kLost, kAbandoned, kChosen, kPlanned, kFilling, kRetired, kNever };

  // All references outlive it.
  Loss(World& world, Cluster& cluster, ServerGroup& group, MemberChanges& members, Cases& cases);

  // Runs the simulation until such a moment, or for some seconds. Then the majority is lost.
  void Strike(LossAt at);
  // Brings members back, or takes the survivors too, when the rescue has come far enough.
  void Look();
  // No member is cut off from now on. Those that were to return do so after the rescue.
  void Heal();

  uint64_t gid() const { return group_.gid(); }
  Stage stage() const;
  // The group is neither retired, nor back at work under its old id.
  bool NeedsRescue() const;
  bool has_survivor() const { return !survivors_.empty(); }
  // Whether every old member that runs is fenced, if the group was abandoned.
  bool AllAreFenced() const;

 private:
  using Duration = testing::SimLoop::Duration;

  bool IsMoment(LossAt at);
  // Whether `holds(own record, the record of its peer in a move)` is true of any slot.
  template <typename Predicate>
  bool AnyMove(Predicate holds);
  // Whether a loan is open although its home has committed it.
  bool AnyDecidedLoan(bool as_home);
  void Isolate();
  void ChooseSurvivors(LossAt at);
  void PlanReturn(bool late_own);
  void Return();
  void LoseSurvivors();
  void Cut(const SimServer& server, bool from_meta_only);
  void MendAll();
  void KeepUninformed(testing::EndpointId endpoint);
  Duration UpTo(std::chrono::milliseconds longest);

  World& world_;
  Cluster& cluster_;
  ServerGroup& group_;
  MemberChanges& members_;
  Cases& cases_;
  Random random_;
  bool received_;  // at LossAt::kHandedOver, the target owns the slot already
  std::vector<SimServer*> survivors_;
  std::vector<SimServer*> lost_;
  std::vector<testing::SimNetwork::Link> cuts_;
  std::vector<testing::EndpointId> uninformed_;
  uint64_t peer_ = 0;  // of the move that made the moment
  Stage returns_at_ = kNever;
  Stage survivors_go_at_ = kNever;
  bool returns_apart_ = false;  // as a majority that gets no catalog, and that meta cannot reach
  bool back_ = false;           // all members are, and none is cut off
};

}  // namespace kdb::sim

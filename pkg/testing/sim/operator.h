// Who runs the cluster: has a shard group registered, joined and given its slots by calls to meta,
// as one would with kdbctl, and repeats a call that did not get through. Later he asks for what is
// there already, which must be fine at any time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pkg/testing/sim/meta_member.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// A shard group that is to be.
struct GroupPlan {
  uint64_t gid = 0;
  std::vector<std::string> addresses;
  uint32_t first_slot = 0;
  uint32_t end_slot = 0;  // after the last one
};

// Not thread-safe.
class Operator {
 public:
  // `world` outlives it and what it leaves in the loop, as it does itself.
  Operator(World& world, GroupPlan plan);

  void Stop() { stopped_ = true; }
  // Calls that were carried out.
  size_t done() const { return done_; }

 private:
  enum Step { kRegister, kJoin, kMove, kSteps };

  void Repeat();
  void Ask();
  MetaCall CallOf(Step step) const;
  void OnAnswer(Step step, const absl::Status& status);

  World& world_;
  const GroupPlan plan_;
  size_t done_ = 0;
  bool stopped_ = false;
  Step step_ = kRegister;  // the first that is not done; kSteps: all are
};

}  // namespace kdb::sim

// Runs a router's ops whose keys lie in several shard groups. README.md has the protocol.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/lifetime.h"
#include "pkg/base/random.h"
#include "pkg/obs/metrics.h"
#include "pkg/rounds/draft.h"
#include "pkg/rounds/messenger.h"
#include "pkg/rounds/round.h"
#include "pkg/rounds/round_metrics.h"
#include "pkg/routing/cross_group.h"
#include "pkg/routing/router.h"

namespace kdb::rounds {

// Decides which waiting ops share a round, and when it starts. It stores nothing that a crash could
// lose: the groups' leaders settle what it leaves open. Not thread-safe: it runs on the router's
// executor.
class Coordinator final : public routing::CrossGroup {
 public:
  // It attaches itself to the router. All references outlive it. Destroy it right before the
  // router: ops in rounds get no answer after that.
  Coordinator(routing::Router& router, Executor& executor, const Clock& clock, Random random,
              obs::Registry& metrics);
  ~Coordinator() override;
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  void Take(routing::ShardOp& op) override;
  void Claim(const routing::ShardOp& read, uint64_t gid,
             std::span<const shard::Slot> slots) override;
  void EndClaims(const routing::ShardOp& read) override;

 private:
  struct ReadClaim {
    std::set<shard::Slot> slots;
    std::optional<wire::KeyRequest> keys;
  };

  void WantSchedule();
  void Schedule();
  // Returns the ops that a waiting op may not pass.
  Company RunningOps(Clock::Duration now) const;
  // Returns them in ascending order. It may add slots to the member.
  std::vector<uint64_t> GroupsOf(Member& member) const;
  // Notes in the op what it waits for.
  bool IsReady(const Member& member, const std::vector<uint64_t>& groups, Locking locking);
  // Returns the error if one of the groups is abandoned, or too old for the op.
  std::optional<routing::Reply> Refusal(const routing::ShardOp& op,
                                        const std::vector<uint64_t>& groups);
  void Greet(uint64_t gid);
  // Returns the draft that takes the member, perhaps a new one. Null: it has to wait.
  Draft* DraftFor(const Member& member, const std::vector<uint64_t>& groups, Locking locking,
                  std::vector<Draft>& drafts) const;
  uint64_t HomeOf(const Draft& draft) const;
  void Start(Draft draft);

  routing::Router& router_;
  const Clock& clock_;
  Random random_;
  const uint64_t claimant_base_;  // plus an op's number
  RoundMetrics metrics_;
  StuckLocks stuck_;
  Messenger messenger_;

  std::list<Member> waiting_;                 // in the order submitted
  std::list<std::shared_ptr<Round>> rounds_;  // the callbacks of a round hold weak references
  std::set<uint64_t> greetings_;              // the groups with a greeting under way
  // What reads have claimed, by group.
  std::map<const routing::ShardOp*, std::map<uint64_t, ReadClaim>> read_claims_;
  bool schedule_posted_ = false;
  bool look_armed_ = false;
  Lifetime lifetime_;
};

}  // namespace kdb::rounds

// Changes who the members of a group are, as people would: by calls of its leader's
// MemberKeeper, one change at a time, repeated until the group has settled on the result.
//
// What is promised survives the loss of any one disk, until its member is replaced (design 1). So a
// disk is lost only while no other change is under way and at least three members vote; and nothing
// else is changed before the replacement votes.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "pkg/base/random.h"
#include "pkg/member/member_keeper.h"
#include "pkg/testing/sim/server_group.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class MemberChanges {
 public:
  // Both outlive it and what it leaves in the loop.
  MemberChanges(World& world, ServerGroup& group);

  // The group is born.
  void Start();
  // Gives up the change under way, and makes no other. It is as before Start.
  void Stop();
  // Each does nothing while a change is under way, or when the members do not allow for it. What it
  // does is drawn from `random`.
  void Any(Random random);  // adds, removes or replaces a member, or moves it to another address
  void LoseDisk(Random random);  // at once, or after the end of its log
  // A change that the group, which is healthy now, must carry out whatever it refused before: a new
  // member if there is a spare server. No change is under way.
  void Insist();

  // One of the voters that the group goes on without, should it never come back; null: there may be
  // none, for its members change. The leader half of the time.
  SimServer* Dispensable(Random random) const;

  // No server is emptied from now on, so that those that were removed can be looked at.
  void Heal() { healed_ = true; }
  bool idle() const { return !change_.has_value(); }
  // As the group settled on them at the end of the last change.
  const raftnode::Membership& members() const { return members_; }

 private:
  using Call = std::function<void(member::MemberKeeper&, member::MemberKeeper::Done)>;
  struct Change {
    std::string what;
    Call call;
    std::function<bool(const raftnode::Membership&)> done;
    bool must = false;     // it may be refused for a while, but not for good
    bool shrinks = false;  // fewer voters than before
  };

  void Add(SimServer& spare, bool must);
  void Remove(const catalog::Member& member);
  void Replace(const catalog::Member& member, const std::string& by, bool must);
  // A moment later, the member loses what is now the end of its log. Then its disk is replaced.
  void LoseLogEnd(const catalog::Member& member);
  void ReplaceDisk(const catalog::Member& member);
  void Move(const catalog::Member& member);
  void Begin(Change change);
  void Try(uint64_t number);
  // Somebody else wants another change at the same time: mostly he is refused.
  void Meddle(SimServer& leader);
  void OnAnswer(const raftnode::Membership& now, const absl::Status& status);
  // The directories of members that were removed are of no use any more: the servers become spare
  // ones.
  void EmptyRemoved();

  SimServer* Spare();  // null: none
  const catalog::Member& AnyVoter();

  World& world_;
  ServerGroup& group_;
  Random random_{0};  // of the last change
  raftnode::Membership members_;
  std::optional<Change> change_;
  uint64_t number_ = 0;   // of the change
  int calls_ = 0;         // under way
  bool meddled_ = false;  // with the change
  bool healed_ = false;
};

}  // namespace kdb::sim

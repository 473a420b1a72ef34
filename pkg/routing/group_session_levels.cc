// A group's level limits its ops. Below the floor, all ops wait. From the floor on, only the
// commands of a later level are refused, until the upgrade is finalized.
#include <algorithm>
#include <iterator>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/routing/group_session.h"
#include "pkg/routing/op_keys.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {

void GroupSession::OnApplyLevel(uint32_t level) {
  greeted_ = true;
  if (KDB_MUTANT(level_is_heard_once) && apply_level_ != 0) return;
  const bool waited = !ReachedFloor();
  apply_level_ = std::max(apply_level_, level);
  if (waited && ReachedFloor()) backing_off_ = {};
  listener_.WantFlush();
}

// The first write needs a session anyway, and the answer to its opening tells the level. Otherwise
// the question is a read batch without ops, which changes nothing and which every release answers.
// A leader tells a higher level unasked, but only repeated questions show that it still leads.
void GroupSession::AskForLevel() {
  if (apply_level_ == 0 && window_.session() == 0 && !writes_.empty()) {
    if (!backing_off_[kWrites]) SendWrites();
    return;
  }
  if (backing_off_[kReads] || std::exchange(asking_level_, true)) return;
  leader_.link()->SendRead(kLevelQuestionId, wire::BatchBuilder().Finish({}));
  leader_.Expect();
}

void GroupSession::OnLevelQuestionAnswered(const wire::BatchReply& reply) {
  if (!std::exchange(asking_level_, false)) return;
  if (reply.code == wire::BatchCode::kExecuted) leader_.Confirm();
  if (reply.code == wire::BatchCode::kNotLeader) {
    leaving_ = true;
  } else if (!ReachedFloor()) {
    BackOff(kReads, 0);
  }
  NoteAnswer();
  if (leaving_) LeaveWhenAnswered(reply.hint);
}

void GroupSession::RefuseLater(std::vector<OpPtr>& reads) {
  auto later = std::stable_partition(reads.begin(), reads.end(), [this](const OpPtr& op) {
    return CommandAbove(*op, apply_level_) == nullptr;
  });
  std::vector<OpPtr> refused(std::make_move_iterator(later), std::make_move_iterator(reads.end()));
  reads.erase(later, reads.end());
  for (OpPtr& op : refused) {
    const std::string reply = UpgradeReply(*CommandAbove(*op, apply_level_), apply_level_, gid_);
    listener_.OnFailed(std::move(op), {reply, ReplyKind::kNeedsUpgrade});
  }
}

}  // namespace kdb::routing

#include "pkg/member/run_check.h"

#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::member {

void RunCheck::NoteAnswer(const raftnode::Peer& peer, uint64_t run) {
  if (KDB_MUTANT(first_run_stays_member) && answers_.contains(peer.id)) return;
  const Answer answer{.address = peer.address, .run = run};
  if (std::exchange(answers_[peer.id], answer) != answer) ++version_;
}

RunCheck::Answer RunCheck::AnswerOf(raft::NodeId id, const GroupView& group) const {
  const auto it = answers_.find(id);
  const std::optional<catalog::Member> member = group.Member(id);
  if (it == answers_.end() || !member || member->address() != it->second.address) return {};
  return it->second;
}

absl::StatusOr<bool> RunCheck::Admit(const raftpb::Hello& hello, GroupView& group) const {
  const raft::NodeId id = hello.from_id();
  KDB_RETURN_IF_ERROR(group.Admit({.id = id,
                                   .uuid = hello.from_uuid(),
                                   .address = hello.from_address(),
                                   .members_index = hello.members_index()}));
  const Answer answer = AnswerOf(id, group);
  const bool is_member = answer.run != 0 && hello.run() == answer.run;
  if (is_member || KDB_MUTANT(any_run_tells_level)) group.NoteLevel(id, hello.apply_level());
  return is_member || KDB_MUTANT(any_run_is_member);
}

}  // namespace kdb::member

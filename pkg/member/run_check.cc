#include "pkg/member/run_check.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::member {
namespace {

// Every release that supports these feature versions sends a run id.
constexpr uint32_t kMetaLevelOfRuns = 7;
constexpr uint32_t kGroupLevelOfRuns = 14;

}  // namespace

void RunCheck::NoteAnswer(const raftnode::Peer& peer, uint64_t run) {
  if (KDB_MUTANT(first_run_stays_member) && answers_.contains(peer.id)) return;
  const Answer answer{.address = peer.address, .run = run, .connected = true};
  if (std::exchange(answers_[peer.id], answer) != answer) ++version_;
}

void RunCheck::NoteEnded(raft::NodeId peer) {
  const auto it = answers_.find(peer);
  if (it != answers_.end() && std::exchange(it->second.connected, false)) ++version_;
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
  const bool has_run = hello.run() != 0;
  const uint32_t level = group.level_in_force();
  if (!has_run && level >= (hello.gid() == 0 ? kMetaLevelOfRuns : kGroupLevelOfRuns)) {
    // The list of members then says why a new server with an old release stays a learner.
    if (answer.run == 0) group.NoteLevel(id, hello.apply_level());
    return absl::FailedPreconditionError(
        fmt::format("the release of member {} is too old for feature version {}: upgrade that "
                    "server, or stop it if it runs on a copy of the member's disk",
                    id, level));
  }
  const bool is_member = has_run ? hello.run() == answer.run : !answer.connected;
  if (is_member || KDB_MUTANT(any_run_tells_level)) group.NoteLevel(id, hello.apply_level());
  return is_member || KDB_MUTANT(any_run_is_member);
}

}  // namespace kdb::member

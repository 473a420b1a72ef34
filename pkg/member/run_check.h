// Tells a member from a copy of its disk. Each process draws a random run id, and the member is the
// run that last answered at the member's registered address. README.md has the reasons.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/member/group_view.h"
#include "pkg/raftnode/transport.h"
#include "proto/raft.pb.h"

namespace kdb::member {

// Not thread-safe.
class RunCheck {
 public:
  // `run` has answered on a stream that this member dialled to `peer.address`.
  void NoteAnswer(const raftnode::Peer& peer, uint64_t run);
  // Grows whenever that call may change a result of Admit.
  uint64_t version() const { return version_; }

  // Judges a hello that has passed CheckHello. An error ends the stream.
  // True: the sender is the member, and `group` has its feature version now.
  // False: the hello gets an answer, but the stream's messages must not be delivered yet.
  absl::StatusOr<bool> Admit(const raftpb::Hello& hello, GroupView& group) const;

 private:
  struct Answer {
    std::string address;
    uint64_t run = 0;

    bool operator==(const Answer&) const = default;
  };

  // Returns an empty answer if none came from the member's present address.
  Answer AnswerOf(raft::NodeId id, const GroupView& group) const;

  std::map<raft::NodeId, Answer> answers_;
  uint64_t version_ = 0;
};

}  // namespace kdb::member

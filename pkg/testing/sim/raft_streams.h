// The raft streams of one member over the simulated network: what member::MemberStreams and
// member::RaftTransport are in servers. Messages find their way by address and are refused by
// whoever does not admit the sender.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "pkg/member/group_view.h"
#include "pkg/member/member_streams.h"
#include "pkg/member/raft_transport.h"
#include "pkg/member/run_check.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/raftnode/transport.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class RaftStreams final : public raftnode::Transport {
 public:
  // From the machine at `endpoint`.
  RaftStreams(World& world, testing::EndpointId endpoint, member::MemberIdentity self);
  ~RaftStreams() override;

  // From now on messages go to `node`, until Close. `feature_version` returns the one in force.
  void Open(member::GroupView& group, raftnode::RaftNode& node, bool fenced,
            std::function<uint32_t()> feature_version);
  void Close() { node_ = nullptr; }

  void SetPeers(std::vector<raftnode::Peer> peers, raft::Index members_index) override;
  void Send(std::vector<raft::Message> messages) override;

  // What this member sends to one peer.
  struct Lane {
    RaftStreams* sender = nullptr;  // null: it is gone, or has no such peer any more
    testing::EndpointId from = 0;
    raftnode::Peer peer;
    raftpb::Hello hello;
    // The hello was accepted in this run of the receiver, with the members and runs that it knew
    // then.
    uint64_t accepted_in = 0;
    uint64_t accepted_version = 0;
  };
  // An error ends the stream: its sender is told.
  absl::Status Receive(Lane& lane, raft::Message message);

 private:
  // Judges the lane's hello, and answers it. Returns whether the sender is the member.
  absl::StatusOr<bool> Greet(Lane& lane);
  // Asks for the run at the member's registered address. Servers hold the member's messages
  // meanwhile; here the answer takes no time.
  void Dial(raft::NodeId id);
  uint64_t version() const { return group_->version() + runs_.version(); }
  // By whom a message arrived at.
  static void Refuse(const std::shared_ptr<Lane>& lane, testing::EndpointId receiver,
                     const absl::Status& why);
  void OnRefused(const Lane& lane, const absl::Status& why);

  World& world_;
  const testing::EndpointId endpoint_;
  member::MemberIdentity self_;
  member::RunCheck runs_;
  member::GroupView* group_ = nullptr;
  raftnode::RaftNode* node_ = nullptr;
  std::function<uint32_t()> feature_version_;
  bool fenced_ = false;
  std::map<raft::NodeId, std::shared_ptr<Lane>> lanes_;  // shared with the messages under way
};

}  // namespace kdb::sim

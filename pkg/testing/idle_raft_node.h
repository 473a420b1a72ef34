// A Raft node that does nothing, for fakes that override what their test is about.
#pragma once

#include <optional>
#include <vector>

#include "pkg/raftnode/raft_node.h"

namespace kdb::testing {

class IdleRaftNode : public raftnode::RaftNode {
 public:
  void Propose(Payload, raftnode::ProposeDone) override {}
  void ProposeInTerm(raft::Term, Payload, raftnode::ProposeDone) override {}
  void Read(raftnode::ReadDone) override {}
  void ProposeConfChange(raftnode::ConfProposal, raftnode::ProposeDone) override {}
  void TransferLeader(std::optional<raft::NodeId>,
                      absl::AnyInvocable<void(absl::Status)>) override {}
  void Deliver(std::vector<raft::Message>) override {}
  void ReportUnreachable(raft::NodeId) override {}
  void TellStateHash(const raft::StateHash&) override {}
  void TellDigest(const raft::MemberDigest&) override {}
  void Cordon(Clock::Duration) override {}
  void ReadLog(raft::Index, raft::Index, size_t, raftnode::EntriesDone) override {}
  void KeepLog(uint64_t, std::optional<raft::Index>) override {}
  raft::RaftStatus Status() const override { return {}; }
  raftnode::LogEnd End() const override { return {}; }
};

}  // namespace kdb::testing

// The raft streams of one member, both ways.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "pkg/datadir/identity.h"
#include "pkg/member/group_view.h"
#include "pkg/member/raft_transport.h"
#include "pkg/member/run_check.h"
#include "pkg/raftnode/raft_node.h"

namespace kdb::member {

// How streams name the member of a directory that is born. `apply_level`: the newest that this
// program knows.
MemberIdentity SelfOf(const datadir::Identity& identity, uint32_t apply_level);

// A fenced member ends each stream that CheckHello has let in with this, so only peers get it.
absl::Status FencedRefusal();
bool IsFencedRefusal(const absl::Status& why);

// Sends for a node, and hands it what members of its group send. Thread-safe.
class MemberStreams final : private RaftSink {
 public:
  // `dialer` is that of the loop that runs the streams of `service`. `service` and `metrics`
  // outlive it.
  MemberStreams(const TransportOptions& options, net::Dialer& dialer, MemberIdentity self,
                RaftService& service, const obs::Logger& logger, obs::Registry& metrics);
  // Not from that loop. The node that sends by it is gone.
  ~MemberStreams() override;

  raftnode::Transport& transport() { return transport_; }

  // From now on messages go to `node`, until Close. Streams of whom `group` does not admit are
  // refused. If the member is `fenced`, all are.
  void Open(GroupView& group, raftnode::RaftNode& node, bool fenced = false);
  // Waits for deliveries that are under way. Safe to repeat.
  void Close();

 private:
  absl::StatusOr<bool> Accept(const raftpb::Hello& hello, const std::string& from) override;
  void Deliver(std::vector<raft::Message> messages) override;
  uint64_t members_version() const override;
  void OnUnreachable(raft::NodeId peer, const absl::Status& why);
  void OnAnswer(const raftnode::Peer& peer, uint64_t run);

  const MemberIdentity self_;
  RaftService& service_;
  // Set before the first stream is accepted; Close waits for their use.
  GroupView* group_ = nullptr;
  raftnode::RaftNode* node_ = nullptr;
  bool fenced_ = false;

  RunCheck runs_;  // the loop's

  Mutex mu_;
  // node_, while the transport may report to it.
  raftnode::RaftNode* reachable_ ABSL_GUARDED_BY(mu_) = nullptr;

  // Last: its streams report until it is gone.
  RaftTransport transport_;
};

}  // namespace kdb::member

#include "pkg/testing/sim/raft_streams.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {

RaftStreams::RaftStreams(World& world, testing::EndpointId endpoint, member::MemberIdentity self)
    : world_(world),
      endpoint_(endpoint),
      self_(std::move(self)),
      life_(world.loop.random().Next()) {}

RaftStreams::~RaftStreams() {
  for (auto& [_, lane] : lanes_) lane->sender = nullptr;
}

void RaftStreams::Open(member::GroupView& group, raftnode::RaftNode& node, bool fenced) {
  group_ = &group;
  node_ = &node;
  // Other runs need an old majority that goes on beside a fenced survivor.
  fenced_ = fenced && world_.scenario.returns;
}

void RaftStreams::SetPeers(std::vector<raftnode::Peer> peers, raft::Index members_index) {
  for (auto& [_, lane] : std::exchange(lanes_, {})) lane->sender = nullptr;
  std::string own_address;
  for (const raftnode::Peer& peer : peers) {
    if (peer.id == self_.id) own_address = peer.address;
  }
  for (raftnode::Peer& peer : peers) {
    if (peer.id == self_.id) continue;
    raftpb::Hello hello = member::HelloTo(self_, peer);
    hello.set_from_address(own_address);
    hello.set_members_index(members_index);
    const raft::NodeId id = peer.id;
    lanes_[id] = std::make_shared<Lane>(
        Lane{.sender = this, .peer = std::move(peer), .hello = std::move(hello)});
  }
}

void RaftStreams::Send(std::vector<raft::Message> messages) {
  for (raft::Message& m : messages) {
    world_.Watch(self_.gid, self_.id).Sent(m);
    if (world_.on_sent) world_.on_sent(endpoint_, m);
    auto it = lanes_.find(m.to);
    if (it == lanes_.end()) continue;
    const std::shared_ptr<Lane>& lane = it->second;
    SimServer* host = world_.HostAt(lane->peer.address);
    if (host == nullptr) continue;
    world_.network.Send(endpoint_, host->endpoint(), [lane, host, m = std::move(m)] {
      absl::Status taken = host->Receive(*lane, m);
      if (!taken.ok() && host->powered()) Refuse(lane, host->endpoint(), taken);
    });
  }
}

void RaftStreams::Refuse(const std::shared_ptr<Lane>& lane, testing::EndpointId receiver,
                         const absl::Status& why) {
  RaftStreams* sender = lane->sender;
  if (sender == nullptr) return;
  sender->world_.network.SendReliably(receiver, sender->endpoint_, [lane, why] {
    if (lane->sender != nullptr) lane->sender->OnRefused(*lane, why);
  });
}

absl::Status RaftStreams::Receive(Lane& lane, raft::Message message) {
  if (node_ == nullptr) return absl::UnavailableError("shutting down");
  if (lane.accepted_in != life_ || lane.accepted_version != group_->version()) {
    KDB_RETURN_IF_ERROR(Accept(lane));
  }
  node_->Deliver({std::move(message)});
  return absl::OkStatus();
}

absl::Status RaftStreams::Accept(Lane& lane) {
  const raftpb::Hello& hello = lane.hello;
  KDB_RETURN_IF_ERROR(member::CheckHello(hello, self_));
  if (fenced_) return member::FencedRefusal();
  KDB_RETURN_IF_ERROR(group_->Admit({.id = hello.from_id(),
                                     .uuid = hello.from_uuid(),
                                     .address = hello.from_address(),
                                     .members_index = hello.members_index(),
                                     .apply_level = hello.apply_level()}));
  lane.accepted_in = life_;
  lane.accepted_version = group_->version();
  return absl::OkStatus();
}

void RaftStreams::OnRefused(const Lane& lane, const absl::Status& why) {
  if (node_ == nullptr) return;
  if (absl::IsNotFound(why)) group_->NoteRemoved();
  if (!fenced_ && member::IsFencedRefusal(why)) group_->NoteFencedPeer();
  node_->ReportUnreachable(lane.peer.id);
}

}  // namespace kdb::sim

#include "pkg/testing/sim/raft_streams.h"

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/floor/floor_checks.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {

RaftStreams::RaftStreams(World& world, testing::EndpointId endpoint, member::MemberIdentity self)
    : world_(world), endpoint_(endpoint), self_(std::move(self)) {
  self_.run = world.loop.random().Next() | 1;
  // The copy claims the previous release, so a peer that believes the copy can be noticed.
  if (endpoint >= kFirstDiskCopy) self_.apply_level = shard::kFloor.OfGroup(self_.gid);
}

RaftStreams::~RaftStreams() {
  for (auto& [_, lane] : lanes_) lane->sender = nullptr;
}

void RaftStreams::Open(member::GroupView& group, raftnode::RaftNode& node, bool fenced,
                       std::function<uint32_t()> feature_version) {
  feature_version_ = std::move(feature_version);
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
    lanes_[id] = std::make_shared<Lane>(Lane{
        .sender = this, .from = endpoint_, .peer = std::move(peer), .hello = std::move(hello)});
  }
}

void RaftStreams::Send(std::vector<raft::Message> messages) {
  const auto log = world_.sent_logs.find(self_.gid);
  for (raft::Message& m : messages) {
    world_.Watch(endpoint_, self_.gid, self_.id).Sent(m);
    if (log != world_.sent_logs.end()) log->second.Note(m);
    if (node_ != nullptr && !m.entries.empty()) {
      CheckProposals(world_, endpoint_, self_.gid, feature_version_(), m);
    }
    if (world_.on_sent) world_.on_sent(endpoint_, m);
    const auto has_data = [](const raft::Entry& entry) { return !entry.data.view().empty(); };
    if (world_.lose_entries.contains(endpoint_) && std::ranges::any_of(m.entries, has_data))
      continue;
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
  if (lane.accepted_in != self_.run || lane.accepted_version != version()) {
    KDB_ASSIGN_OR_RETURN(bool is_member, Greet(lane));
    if (!is_member) {
      Dial(lane.hello.from_id());
      KDB_ASSIGN_OR_RETURN(is_member, Greet(lane));
    }
    if (!is_member) return absl::OkStatus();
    lane.accepted_in = self_.run;
    lane.accepted_version = version();
  }
  world_.Require(lane.from < kFirstDiskCopy, "a copy of a disk counts as a member");
  CheckDelivery(world_, lane.hello, self_);
  node_->Deliver({std::move(message)});
  return absl::OkStatus();
}

absl::StatusOr<bool> RaftStreams::Greet(Lane& lane) {
  KDB_RETURN_IF_ERROR(member::CheckHello(lane.hello, self_));
  if (fenced_) return member::FencedRefusal();
  KDB_ASSIGN_OR_RETURN(const bool is_member, runs_.Admit(lane.hello, *group_));
  if (lane.sender != nullptr && !world_.network.IsCut(endpoint_, lane.from)) {
    lane.sender->runs_.NoteAnswer(lane.peer, self_.run);
  }
  return is_member;
}

void RaftStreams::Dial(raft::NodeId id) {
  const auto it = lanes_.find(id);
  if (it == lanes_.end()) return;
  const std::shared_ptr<Lane> lane = it->second;
  const SimServer* host = world_.HostAt(lane->peer.address);
  if (host == nullptr || host->member() == nullptr) return;
  if (world_.network.IsCut(endpoint_, host->endpoint())) return;
  const absl::Status greeted = host->member()->streams().Greet(*lane).status();
  if (!greeted.ok()) Refuse(lane, host->endpoint(), greeted);
}

void RaftStreams::OnRefused(const Lane& lane, const absl::Status& why) {
  if (node_ == nullptr) return;
  if (absl::IsNotFound(why)) group_->NoteRemoved();
  if (!fenced_ && member::IsFencedRefusal(why)) group_->NoteFencedPeer();
  node_->ReportUnreachable(lane.peer.id);
}

}  // namespace kdb::sim

#include "pkg/member/member_streams.h"

#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::member {
namespace {

// Peers compare the text, so it must never change.
constexpr char kFencedRefusal[] = "this member is fenced: its group is abandoned";

MemberIdentity WithRun(MemberIdentity self, uint64_t run) {
  self.run = run;
  return self;
}

}  // namespace

absl::Status FencedRefusal() { return absl::AbortedError(kFencedRefusal); }

bool IsFencedRefusal(const absl::Status& why) {
  return absl::IsAborted(why) && why.message() == kFencedRefusal &&
         !KDB_MUTANT(refusal_does_not_fence);
}

MemberIdentity SelfOf(const datadir::Identity& identity, uint32_t apply_level) {
  KDB_CHECK(identity.self().has_value(), "a passive server has no part in a group");
  return {.cluster_id = identity.birth->cluster_id(),
          .gid = identity.birth->gid(),
          .id = identity.self()->id(),
          .uuid = identity.uuid,
          .apply_level = apply_level};
}

MemberStreams::MemberStreams(const TransportOptions& options, net::Dialer& dialer,
                             MemberIdentity self, RaftService& service, const obs::Logger& logger,
                             obs::Registry& metrics)
    : self_(WithRun(std::move(self), service.run())),
      service_(service),
      transport_(
          options, dialer, self_, logger, metrics,
          [this](raft::NodeId peer, const absl::Status& why) { OnUnreachable(peer, why); },
          [this](const raftnode::Peer& peer, uint64_t run) { OnAnswer(peer, run); }) {}

MemberStreams::~MemberStreams() { Close(); }

void MemberStreams::Open(GroupView& group, raftnode::RaftNode& node, bool fenced) {
  group_ = &group;
  node_ = &node;
  fenced_ = fenced;
  {
    MutexLock lock(mu_);
    reachable_ = &node;
  }
  service_.Attach(this);
}

void MemberStreams::Close() {
  service_.Detach();
  MutexLock lock(mu_);
  reachable_ = nullptr;
}

absl::StatusOr<bool> MemberStreams::Accept(const raftpb::Hello& hello, const std::string& from) {
  KDB_RETURN_IF_ERROR(CheckHello(hello, self_));
  if (fenced_) return FencedRefusal();
  KDB_ASSIGN_OR_RETURN(bool is_member, runs_.Admit(hello, *group_));
  transport_.NoteHello(hello, from, is_member);
  return is_member;
}

uint64_t MemberStreams::members_version() const { return group_->version() + runs_.version(); }

void MemberStreams::Deliver(std::vector<raft::Message> messages) {
  node_->Deliver(std::move(messages));
}

void MemberStreams::OnAnswer(const raftnode::Peer& peer, uint64_t run) {
  const uint64_t before = runs_.version();
  runs_.NoteAnswer(peer, run);
  if (runs_.version() != before) service_.Reconsider();
}

void MemberStreams::OnUnreachable(raft::NodeId peer, const absl::Status& why) {
  MutexLock lock(mu_);
  if (reachable_ == nullptr) return;
  if (absl::IsNotFound(why)) group_->NoteRemoved();
  if (!fenced_ && IsFencedRefusal(why)) group_->NoteFencedPeer();
  reachable_->ReportUnreachable(peer);
}

}  // namespace kdb::member

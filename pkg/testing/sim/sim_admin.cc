#include "pkg/testing/sim/sim_admin.h"

#include <utility>

#include "pkg/base/outcome.h"
#include "pkg/rpc/refusals.h"
#include "pkg/testing/sim/floor/old_cluster.h"
#include "pkg/testing/sim/server_call.h"

namespace kdb::sim {
namespace {

// What both replies that say it call alike.
template <typename Reply>
Reply IdentityOf(const SimServer& server) {
  const datadir::Identity& identity = server.identity();
  Reply reply;
  reply.set_uuid(identity.uuid);
  if (!identity.birth.has_value()) return reply;
  reply.set_cluster_id(identity.birth->cluster_id());
  reply.set_gid(identity.birth->gid());
  reply.set_member_id(identity.self()->id());
  return reply;
}

shardpb::StatusReply StatusReplyOf(const SimServer& server) {
  auto reply = IdentityOf<shardpb::StatusReply>(server);
  reply.set_role("passive");
  if (server.member() != nullptr) {
    const raft::RaftStatus status = server.member()->node().Status();
    reply.set_role(std::string(member::RoleName(status.role)));
    reply.set_term(status.term);
  }
  if (server.awaits_old_data()) {
    const bool leads = reply.member_id() == server.identity().birth->members(0).id();
    reply.set_role(
        std::string(member::RoleName(leads ? raft::Role::kLeader : raft::Role::kFollower)));
    reply.set_term(OldCluster::kTerm);
  }
  reply.set_known_apply_level(server.KnownLevel());
  if (server.kv() != nullptr) reply.set_apply_level(server.kv()->replica().apply_level());
  return reply;
}

kv::OwnSlots ToOwnSlots(const shardpb::OwnSlotsRequest& request) {
  kv::OwnSlots own{.slots = {}, .epoch = request.epoch(), .assignment = request.assignment()};
  for (uint32_t slot : request.slots()) own.slots.push_back(static_cast<shard::Slot>(slot));
  return own;
}

}  // namespace

template <typename Reply, typename Serve>
rpc::AdminCalls::Replies<Reply> SimAdmin::AskAll(const std::vector<std::string>& addresses,
                                                 Timeout timeout, const Serve& serve,
                                                 uint64_t calls_per_loss) {
  using Result = absl::StatusOr<Reply>;
  if (cancelled_) return Replies<Reply>(addresses.size(), absl::CancelledError("stopping"));
  std::vector<kdb::Outcome<Result>> outcomes;
  for (const std::string& address : addresses) {
    CallServer<Result>(
        world_, endpoint_, address, serve,
        [outcome = outcomes.emplace_back()](Result result) { outcome.Set(std::move(result)); },
        calls_per_loss);
  }
  const SteadyTime deadline = clock_.Now() + timeout;
  Replies<Reply> replies;
  for (const kdb::Outcome<Result>& outcome : outcomes) {
    replies.push_back(
        outcome.WaitUntil(deadline).value_or(absl::DeadlineExceededError("no answer")));
  }
  return replies;
}

rpc::AdminCalls::Replies<shardpb::IdentifyReply> SimAdmin::Identify(
    const std::vector<std::string>& addresses, Timeout timeout) {
  return AskAll<shardpb::IdentifyReply>(
      addresses, timeout,
      [](SimServer& server, const auto& answer) {
        auto reply = IdentityOf<shardpb::IdentifyReply>(server);
        reply.set_program(std::string(datadir::ProgramOf(server.identity().kind)));
        answer(reply);
      },
      kCallsPerLostAnswer);
}

rpc::AdminCalls::Replies<shardpb::AcceptBirthReply> SimAdmin::AcceptBirth(
    const std::vector<std::string>& addresses, const catalog::BirthCertificate& certificate,
    Timeout timeout) {
  return AskAll<shardpb::AcceptBirthReply>(
      addresses, timeout,
      [certificate](SimServer& server, const auto& answer) {
        const absl::Status accepted = server.AcceptBirth(certificate);
        if (!accepted.ok()) return answer(accepted);
        answer(shardpb::AcceptBirthReply());
      },
      kCallsPerLostAnswer);
}

rpc::AdminCalls::Replies<shardpb::StatusReply> SimAdmin::Status(
    const std::vector<std::string>& addresses, Timeout timeout) {
  // Servers without a member answer at once. Messages before each group's birth would change all
  // runs, and seeds.txt and the mutants depend on those runs.
  Replies<shardpb::StatusReply> passive;
  for (const std::string& address : addresses) {
    const SimServer* server = world_.HostAt(address);
    if (server == nullptr || !server->running() || server->member() != nullptr) break;
    passive.emplace_back(StatusReplyOf(*server));
  }
  if (passive.size() == addresses.size() && !cancelled_) return passive;
  // A finalization needs the answers of all members, in several surveys in a row.
  constexpr uint64_t kRareLoss = 200;
  const uint64_t calls_per_loss = world_.scenario.rollbacks ? kRareLoss : kCallsPerLostAnswer;
  const auto serve = [](SimServer& server, const auto& answer) { answer(StatusReplyOf(server)); };
  return AskAll<shardpb::StatusReply>(addresses, timeout, serve, calls_per_loss);
}

absl::Status SimAdmin::OwnSlots(const std::string& address, const shardpb::OwnSlotsRequest& request,
                                Timeout timeout, std::string* leader_hint) {
  auto serve = [request, old = world_.old_cluster](SimServer& server, const auto& answer) {
    if (server.awaits_old_data()) {
      old->OwnSlots(request.gid(), ToOwnSlots(request));
      return answer(shardpb::OwnSlotsReply());
    }
    if (!server.leads()) return answer(rpc::NotLeader("the group", server.LeaderAddress()));
    const catalog::BirthCertificate& birth = server.member()->birth();
    if (birth.cluster_id() != request.cluster_id() || birth.gid() != request.gid()) {
      return answer(absl::FailedPreconditionError("this is a member of another group"));
    }
    server.kv()->NoteMetaLevel(request.meta_level());
    server.kv()->replica().OwnSlots(ToOwnSlots(request), [answer](const absl::Status& status) {
      if (!status.ok()) return answer(status);
      answer(shardpb::OwnSlotsReply());
    });
  };
  absl::Status status =
      AskAll<shardpb::OwnSlotsReply>({address}, timeout, serve, kCallsPerLostAnswer)[0].status();
  *leader_hint = rpc::LeaderOf(status);
  return status;
}

}  // namespace kdb::sim

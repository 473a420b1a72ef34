#include "pkg/server/admin_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/rpc/channel.h"
#include "pkg/server/copies/copy_source.h"
#include "pkg/server/kv_replica.h"

namespace kdb::server {
namespace {

void FillLeaderStatus(KvReplica& replica, shardpb::StatusReply* reply) {
  if (replica.SettledTerm() == 0) return;
  const absl::StatusOr<kv::ShardState::SlotsView> slots = replica.state().ReadSlots();
  if (!slots.ok()) {
    reply->set_trouble(fmt::format("cannot read the slots: {}", slots.status().ToString()));
    return reply->set_trouble_code(shardpb::StatusReply::NOT_READY);
  }
  const int64_t now_ms = replica.LogNowMs();
  for (const auto& [_, loan] : slots->loans->loans) {
    reply->set_oldest_lock_ms(std::max(reply->oldest_lock_ms(), now_ms - loan.since_ms));
  }
  reply->set_wall_time_ms(replica.Calendar().WallOf(now_ms));
  reply->set_frozen_slots(static_cast<uint32_t>(slots->ownership->frozen.count()));
}

}  // namespace

grpc::ServerUnaryReactor* AdminService::AcceptBirth(grpc::CallbackServerContext* context,
                                                    const shardpb::AcceptBirthRequest* request,
                                                    shardpb::AcceptBirthReply* reply) {
  absl::Status s = catalog_.CheckCluster(request->certificate().cluster_id());
  if (s.ok()) s = CopySource::CheckBirth(catalog_.Get(), request->certificate());
  return s.ok() ? MemberAdmin::AcceptBirth(context, request, reply) : Answer(context, s);
}

void AdminService::FillStatus(member::GroupMember& member, shardpb::StatusReply* reply) const {
  reply->set_keys(ReplicaOf(member).ShardStats().keys);
  reply->set_expiry_hold_left_ms(
      ReplicaOf(member).ShardStats().hold.LeftMs(ReplicaOf(member).LogNowMs()));
  reply->set_apply_level(ReplicaOf(member).apply_level());
  reply->set_bytes(member.EngineBytes());
  exec::SlotSet owned = ReplicaOf(member).owned();
  for (uint32_t slot = 0; slot < shard::kSlots; ++slot) {
    if (owned[slot]) reply->add_slots(slot);
  }
  FillLeaderStatus(ReplicaOf(member), reply);
}

grpc::ServerUnaryReactor* AdminService::OwnSlots(grpc::CallbackServerContext* context,
                                                 const shardpb::OwnSlotsRequest* request,
                                                 shardpb::OwnSlotsReply*) {
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, member.status());
  kv::OwnSlots own{.slots = {}, .epoch = request->epoch(), .assignment = request->assignment()};
  for (uint32_t slot : request->slots()) {
    if (slot >= shard::kSlots) {
      return Answer(context, absl::InvalidArgumentError(
                                 fmt::format("slot {} is out of range: 0 to 1023", slot)));
    }
    own.slots.push_back(static_cast<shard::Slot>(slot));
  }
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  auto done = [context, reactor](const absl::Status& status) {
    rpc::Finish(reactor, *context, status);
  };
  if (absl::Status s = (*member)->keeper().CheckLeader(); !s.ok()) {
    done(s);
  } else {
    // A new group may lack the catalog, and its first session must find the newest level.
    ReplicaOf(**member).NoteMetaLevel(request->meta_level());
    ReplicaOf(**member).OwnSlots(own, done);
  }
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::Query(grpc::CallbackServerContext* context,
                                              const shardpb::QueryRequest* request,
                                              shardpb::QueryReply* reply) {
  const bool needs_proof = !request->for_recovery() || address_check().found_original();
  if (absl::Status s = address_check().status(); needs_proof && !s.ok()) return Answer(context, s);
  // The catalog has no address for a passive server, so nothing tells that server from its copy.
  if (needs_proof && !is_member()) {
    return Answer(context, absl::UnavailableError("this server is passive: ask a group's member"));
  }
  *reply->mutable_catalog() = catalog_.Get();
  if (reply->catalog().version() == 0) {
    return Answer(context, absl::UnavailableError("this server has not seen a catalog yet"));
  }
  return Answer(context, absl::OkStatus());
}

}  // namespace kdb::server

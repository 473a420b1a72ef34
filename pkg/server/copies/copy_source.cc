#include "pkg/server/copies/copy_source.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/architecture.h"
#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/datadir/quarantine.h"
#include "pkg/server/kv_replica.h"
#include "pkg/shard/rescues.h"

namespace kdb::server {
namespace {

bool HasAbandoned(const catalog::Catalog& catalog, const catalog::BirthCertificate& birth) {
  return catalog.cluster_id() == birth.cluster_id() && shard::IsAbandoned(catalog, birth.gid());
}

uint64_t RoomBelow(uint64_t percent, const FileSystem::Space& space) {
  const uint64_t limit = space.total_bytes / 100 * percent;
  return limit - std::min(limit, space.total_bytes - space.available_bytes);
}

// The home may have acknowledged a command whose loan is still open here. The time is read first:
// a loan that ends meanwhile is then in the state, and one that begins is later.
absl::StatusOr<int64_t> WholeUntilMs(uint64_t gid, const kv::ShardState& state) {
  int64_t until_ms = state.applied_log_time_ms();
  KDB_ASSIGN_OR_RETURN(const kv::ShardState::SlotsView slots, state.ReadSlots());
  for (const auto& [id, loan] : slots.loans->loans) {
    if (id.home != gid) until_ms = std::min(until_ms, loan.since_ms);
  }
  return until_ms;
}

absl::Status DescribeReplica(KvReplica& replica, rescuepb::ServerState& state) {
  KDB_ASSIGN_OR_RETURN(const int64_t until_ms, WholeUntilMs(state.gid(), replica.state()));
  state.set_whole_until_ms(until_ms);
  state.set_running(true);
  state.set_leads(replica.leads());
  state.set_term(replica.RaftStatus().term);
  const raftnode::LogEnd end = replica.node().End();
  state.set_last_term(end.term);
  state.set_last_index(end.index);
  state.set_applied_index(replica.state().applied_index());
  state.set_bytes(replica.state().engine().ApproximateBytes());
  state.set_apply_level(replica.ShardStats().apply_level);
  const raftnode::Membership membership = replica.group().membership();
  for (const auto& [_, member] : membership.members) *state.add_members() = member;
  for (const raft::NodeId id : membership.conf.voters) state.add_voters(id);
  for (const raft::NodeId id : membership.conf.voters_outgoing) state.add_outgoing_voters(id);
  state.set_architecture(Architecture());
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<rescuepb::ServerState> CopySource::Inspect(const datadir::Identity& identity,
                                                          KvReplica* replica) const {
  rescuepb::ServerState state;
  state.set_uuid(identity.uuid);
  if (const std::optional<catalog::Member> self = identity.self()) {
    state.set_cluster_id(identity.birth->cluster_id());
    state.set_gid(identity.birth->gid());
    state.set_member_id(self->id());
  }
  state.set_quarantined(!datadir::CheckNotQuarantined(fs_, dir_).ok());
  KDB_ASSIGN_OR_RETURN(const bool abandoned, datadir::IsAbandoned(fs_, dir_));
  state.set_fenced(replica != nullptr ? replica->fenced() : abandoned);
  KDB_ASSIGN_OR_RETURN(const FileSystem::Space space, fs_.DiskSpace(dir_));
  state.set_room_bytes(RoomBelow(disk_warn_percent_, space));
  if (replica != nullptr) KDB_RETURN_IF_ERROR(DescribeReplica(*replica, state));
  return state;
}

absl::Status CopySource::CheckFence(const rescuepb::FenceRequest& request,
                                    const datadir::Identity& identity) {
  if (!identity.birth.has_value()) {
    return absl::UnavailableError("this server is passive: it has no member to fence");
  }
  const catalog::BirthCertificate& birth = *identity.birth;
  if (birth.cluster_id() == request.cluster_id() && birth.gid() == request.gid()) {
    return absl::OkStatus();
  }
  return absl::UnavailableError(
      fmt::format("this server belongs to group {} of cluster {}: it was not fenced", birth.gid(),
                  birth.cluster_id()));
}

bool CopySource::MustFence(const catalog::Catalog& catalog, const datadir::Identity& identity) {
  return identity.birth.has_value() && HasAbandoned(catalog, *identity.birth);
}

absl::Status CopySource::CheckBirth(const catalog::Catalog& catalog,
                                    const catalog::BirthCertificate& certificate) {
  if (!HasAbandoned(catalog, certificate)) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "a quorum-loss recovery has abandoned group {}: it takes no new members", certificate.gid()));
}

}  // namespace kdb::server

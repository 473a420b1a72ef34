#include "pkg/server/copies/copies_service.h"

#include <future>
#include <utility>

#include "pkg/datadir/abandoned.h"
#include "pkg/server/kv_replica.h"

namespace kdb::server {
namespace {

constexpr std::chrono::milliseconds kLookAtReplayEvery{20};

}  // namespace

CopiesService::CopiesService(const Parts& parts)
    : parts_(parts),
      source_(parts.env.fs, parts.directory.path(), parts.disk_warn_percent),
      abandoned_(parts.env.metrics.AddGauge(
          "kdb_abandoned",
          "1 if a disaster recovery has abandoned this member's group, which never serves again")),
      waits_(parts.executor) {}

absl::Status CopiesService::FenceBeforeStart(const catalog::Catalog& catalog) {
  const datadir::DataDirectory& directory = parts_.directory;
  if (!directory.abandoned() && !CopySource::MustFence(catalog, directory.identity())) {
    return absl::OkStatus();
  }
  std::promise<absl::Status> result;
  FenceMember([&result](const absl::Status& fenced) { result.set_value(fenced); });
  const absl::Status fenced = result.get_future().get();
  // After this call nothing votes on a quarantined directory, so it may stay without the fence.
  return directory.Quarantined().ok() ? fenced : absl::OkStatus();
}

void CopiesService::FollowCatalog(const catalog::Catalog& catalog) {
  if (!CopySource::MustFence(catalog, parts_.directory.identity())) return;
  FenceMember([](const absl::Status&) {});  // an error is logged
}

void CopiesService::FollowFencedPeer() {
  FenceMember([](const absl::Status&) {});  // an error is logged
}

void CopiesService::FenceMember(absl::AnyInvocable<void(absl::Status)> done) {
  parts_.host.Fence([this, done = std::move(done)](const absl::Status& fenced) mutable {
    if (!fenced.ok()) {
      parts_.env.logger->warn("the member is not fenced: {}", std::string(fenced.message()));
    } else if (!std::exchange(logged_, true)) {
      abandoned_.Set(1);
      parts_.env.logger->warn("{}", datadir::AbandonedAdvice(parts_.directory.path()));
    }
    done(fenced);
  });
}

grpc::ServerUnaryReactor* CopiesService::Inspect(grpc::CallbackServerContext* context,
                                                 const rescuepb::InspectRequest* /*request*/,
                                                 rescuepb::ServerState* reply) {
  Answer answer(context, reply);
  grpc::ServerUnaryReactor* reactor = answer.reactor();
  answer(StateOf(parts_.host.Use().get()));
  return reactor;
}

grpc::ServerUnaryReactor* CopiesService::Fence(grpc::CallbackServerContext* context,
                                               const rescuepb::FenceRequest* request,
                                               rescuepb::ServerState* reply) {
  Answer answer(context, reply);
  grpc::ServerUnaryReactor* reactor = answer.reactor();
  if (absl::Status s = CopySource::CheckFence(*request, parts_.directory.identity()); !s.ok()) {
    answer(s);
    return reactor;
  }
  FenceMember([this, answer = std::move(answer)](const absl::Status& fenced) mutable {
    if (!fenced.ok()) return answer(fenced);
    AnswerAfterReplay(std::move(answer), parts_.env.clock.Monotonic() + kReplayPatience);
  });
  return reactor;
}

void CopiesService::AnswerAfterReplay(Answer answer, Clock::Duration deadline) {
  const std::shared_ptr<member::GroupMember> member = parts_.host.Use();
  if (member == nullptr && parts_.directory.Quarantined().ok()) {
    return answer(absl::UnavailableError("the member is starting: retry the call"));
  }
  const bool replays = member != nullptr && !member->replica().Started().ok();
  if (!replays || parts_.env.clock.Monotonic() >= deadline) return answer(StateOf(member.get()));
  waits_.PostAfter(kLookAtReplayEvery, [this, answer = std::move(answer), deadline]() mutable {
    AnswerAfterReplay(std::move(answer), deadline);
  });
}

absl::StatusOr<rescuepb::ServerState> CopiesService::StateOf(member::GroupMember* member) const {
  return source_.Inspect(parts_.directory.identity(),
                         member == nullptr ? nullptr : &ReplicaOf(*member));
}

}  // namespace kdb::server

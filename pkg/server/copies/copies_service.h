// The gRPC service by which a rescue inspects and fences a kv server (proto/rescue.proto). It also
// fences the server when a catalog or a peer says that its group is abandoned.
#pragma once

#include <chrono>
#include <cstdint>

#include "pkg/base/gated_executor.h"
#include "pkg/member/environment.h"
#include "pkg/member/group_member.h"
#include "pkg/member/member_host.h"
#include "pkg/server/copies/copy_source.h"
#include "pkg/server/unary_answer.h"
#include "proto/rescue.grpc.pb.h"

namespace kdb::server {

// Thread-safe.
class CopiesService final : public rescuepb::Copies::CallbackService {
 public:
  // Fence waits this long for the restarted member to apply its log. A later answer has a later
  // `whole_until_ms`.
  static constexpr std::chrono::seconds kReplayPatience{4};

  // All outlive the service. The host is closed before the service goes.
  struct Parts {
    const datadir::DataDirectory& directory;
    member::MemberHost<member::GroupMember>& host;
    const member::Environment& env;
    Executor& executor;  // may block
    uint64_t disk_warn_percent;
  };
  explicit CopiesService(const Parts& parts);
  ~CopiesService() override { waits_.Close(); }

  // Call it with the cached catalog. After an error the member must not start.
  absl::Status FenceBeforeStart(const catalog::Catalog& catalog);
  // Returns at once.
  void FollowCatalog(const catalog::Catalog& catalog);
  // A peer is fenced, so meta has abandoned the group. Returns at once.
  void FollowFencedPeer();

  grpc::ServerUnaryReactor* Inspect(grpc::CallbackServerContext* context,
                                    const rescuepb::InspectRequest* request,
                                    rescuepb::ServerState* reply) override;
  grpc::ServerUnaryReactor* Fence(grpc::CallbackServerContext* context,
                                  const rescuepb::FenceRequest* request,
                                  rescuepb::ServerState* reply) override;

 private:
  using Answer = UnaryAnswer<rescuepb::ServerState>;

  void FenceMember(absl::AnyInvocable<void(absl::Status)> done);
  void AnswerAfterReplay(Answer answer, Clock::Duration deadline);
  absl::StatusOr<rescuepb::ServerState> StateOf(member::GroupMember* member) const;

  const Parts parts_;
  const CopySource source_;
  obs::Gauge& abandoned_;
  bool logged_ = false;  // used on the host's thread
  GatedExecutor waits_;
};

}  // namespace kdb::server

// Makes a rescue's calls to a running cluster.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "pkg/backup/rescue/cluster.h"
#include "pkg/backup/restore/frame_target.h"
#include "pkg/rpc/copies_client.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::backup {

class RpcRescueCluster final : public RescueCluster {
 public:
  RpcRescueCluster(const std::vector<std::string>& meta, const std::string& cluster_id,
                   const tls::Policy& tls);

  absl::StatusOr<rescuepb::SurveyReply> Survey() override;
  absl::StatusOr<rescuepb::StepReply> Step(const catalog::RescueStep& step) override;
  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) override;
  Servers::Replies<rescuepb::ServerState> Inspect(
      const std::vector<std::string>& addresses) override;
  Servers::Replies<rescuepb::ServerState> Fence(
      const Servers::Calls<rescuepb::FenceRequest>& calls) override;
  absl::StatusOr<std::string> SendLoanOp(uint64_t gid, const wire::LoanOp& op) override {
    return groups_.SendLoanOp(gid, op);
  }
  absl::Status Send(uint64_t gid, const wire::Import& import) override {
    return groups_.Send(gid, import);
  }
  absl::Status Drain() override { return groups_.Drain(); }
  int64_t LastAnswerMs() override { return groups_.LastAnswerMs(); }

 private:
  absl::Status Follow(const catalog::Catalog& catalog);

  rpc::MetaClient meta_;
  rpc::CopiesClient copies_;
  FrameTarget groups_;
  uint64_t version_ = 0;  // of the catalog that `groups_` has
};

}  // namespace kdb::backup

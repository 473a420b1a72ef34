// Sends the calls of one `kdb-backup rescue` over the simulated network.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pkg/backup/rescue/cluster.h"
#include "pkg/base/outcome.h"
#include "pkg/rounds/messenger.h"
#include "pkg/routing/import_sender.h"
#include "pkg/testing/sim/backup_servers.h"
#include "pkg/testing/sim/meta_member.h"
#include "pkg/testing/sim/stream_links.h"

namespace kdb::sim {

inline constexpr testing::EndpointId kRescuer = kDesk - 1;

// Not thread-safe: for a thread in step with the simulation (testing::LockstepExecutor).
class ToolCluster final : public backup::RescueCluster {
 public:
  using OnSurvey = std::function<void(rescuepb::SurveyReply&)>;

  // The process dies right after it has sent `calls` calls. Both references outlive it.
  ToolCluster(World& world, const Clock& clock, uint64_t calls, OnSurvey on_survey);
  ~ToolCluster() override { executor_->Drop(); }

  backup::Servers& servers() { return servers_; }
  // The process sends nothing more: all calls end with CANCELLED.
  void Kill();

  absl::StatusOr<rescuepb::SurveyReply> Survey() override;
  absl::StatusOr<rescuepb::StepReply> Step(const catalog::RescueStep& step) override;
  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) override;
  backup::Servers::Replies<rescuepb::ServerState> Inspect(
      const std::vector<std::string>& addresses) override;
  backup::Servers::Replies<rescuepb::ServerState> Fence(
      const backup::Servers::Calls<rescuepb::FenceRequest>& calls) override;
  absl::StatusOr<std::string> SendLoanOp(uint64_t gid, const wire::LoanOp& op) override;
  absl::Status Send(uint64_t gid, const wire::Import& import) override;
  absl::Status Drain() override;
  int64_t LastAnswerMs() override { return last_answer_ms_; }

 private:
  template <typename Reply>
  using Pending = kdb::Outcome<absl::StatusOr<Reply>>;

  // Repeats the call while no server takes it, as rpc::MetaClient does.
  absl::Status AskMeta(const MetaCall& call);
  // `serve(server, answer)` runs where the server is.
  template <typename Serve>
  Pending<rescuepb::ServerState> AskServer(const std::string& address, Serve serve);
  backup::Servers::Replies<rescuepb::ServerState> AwaitAll(
      const std::vector<Pending<rescuepb::ServerState>>& calls);
  template <typename Reply>
  absl::StatusOr<Reply> Await(const Pending<Reply>& call, SteadyTime deadline);
  // Counts a call that was just sent.
  void Count();
  void Follow(const catalog::Catalog& catalog);

  World& world_;
  const Clock& clock_;
  uint64_t calls_left_;
  const OnSurvey on_survey_;
  bool killed_ = false;
  BackupServers servers_;
  const std::unique_ptr<testing::SimExecutor> executor_;
  StreamLinks links_;
  routing::ImportSender imports_;
  std::vector<Pending<routing::ImportSender::Answer>> importing_;
  int64_t last_answer_ms_ = 0;
  obs::Registry metrics_;
  routing::Router router_;  // for the ops of loans
  rounds::Messenger messenger_;
};

}  // namespace kdb::sim

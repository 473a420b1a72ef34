// Sends the ops of a restore or a rescue to running groups, over their command streams.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "pkg/backup/restore/import_target.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/net/loop.h"
#include "pkg/routing/frame_shard_link.h"
#include "pkg/routing/import_sender.h"
#include "pkg/shard/slot_table.h"
#include "pkg/wire/loan.h"

namespace kdb::backup {

class FrameTarget final : public ImportTarget {
 public:
  FrameTarget(const std::shared_ptr<const shard::SlotTable>& table, tls::Policy tls);
  ~FrameTarget() override;

  absl::Status Send(uint64_t gid, const wire::Import& import) override;
  absl::Status Drain() override;
  int64_t LastAnswerMs() override;

  void SetCatalog(const std::shared_ptr<const shard::SlotTable>& table);
  // Blocks, and returns the encoded wire::LoanAnswer. Errors are those of rounds::Messenger.
  absl::StatusOr<std::string> SendLoanOp(uint64_t gid, const wire::LoanOp& op);

 private:
  static constexpr size_t kOpsInFlight = 4;
  struct LoanChannel;

  void OnAnswer(const absl::StatusOr<routing::ImportSender::Answer>& answer);

  const SystemClock clock_;
  Mutex mu_;
  CondVar answered_;
  size_t in_flight_ ABSL_GUARDED_BY(mu_) = 0;
  absl::Status error_ ABSL_GUARDED_BY(mu_);
  int64_t last_answer_ms_ ABSL_GUARDED_BY(mu_) = 0;

  // Used on the loop, which is declared last so that it stops first.
  std::unique_ptr<routing::FrameShardLinkFactory> links_;
  std::unique_ptr<routing::ImportSender> sender_;
  std::unique_ptr<LoanChannel> loans_;
  net::Loop loop_;
};

}  // namespace kdb::backup

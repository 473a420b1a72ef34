#include "pkg/backup/restore/frame_target.h"

#include <string>
#include <utility>

namespace kdb::backup {

FrameTarget::FrameTarget(const std::shared_ptr<const shard::SlotTable>& table, tls::Policy tls)
    : loop_("restore", std::move(tls)) {
  loop_.RunAndWait([&] {
    links_ = std::make_unique<routing::FrameShardLinkFactory>(loop_.dialer(), "kdb-backup",
                                                              /*max_held=*/0);
    links_->SetCatalog(table->catalog());
    sender_ = std::make_unique<routing::ImportSender>(*links_, loop_, clock_, Random(SystemSeed()));
    sender_->SetCatalog(table);
  });
}

FrameTarget::~FrameTarget() {
  loop_.RunAndWait([this] { sender_->CloseSessions(); });
  loop_.RunAndWait([this] {
    sender_.reset();
    links_.reset();
  });
}

absl::Status FrameTarget::Send(uint64_t gid, const wire::Import& import) {
  {
    MutexLock lock(mu_);
    while (in_flight_ >= kOpsInFlight) answered_.Wait(mu_);
    if (!error_.ok()) return error_;
    ++in_flight_;
  }
  loop_.Post([this, gid, op = import, changes = std::string(import.changes)]() mutable {
    op.changes = changes;
    sender_->Send(gid, op, [this](const auto& answer) { OnAnswer(answer.status()); });
  });
  return absl::OkStatus();
}

void FrameTarget::OnAnswer(const absl::Status& status) {
  MutexLock lock(mu_);
  error_.Update(status);
  --in_flight_;
  answered_.NotifyAll();
}

absl::Status FrameTarget::Drain() {
  MutexLock lock(mu_);
  while (in_flight_ > 0) answered_.Wait(mu_);
  return std::exchange(error_, absl::OkStatus());
}

}  // namespace kdb::backup

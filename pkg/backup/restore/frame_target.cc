#include "pkg/backup/restore/frame_target.h"

#include <future>
#include <string>
#include <utility>

#include "pkg/rounds/messenger.h"

namespace kdb::backup {

struct FrameTarget::LoanChannel {
  LoanChannel(routing::ShardLinkFactory& links, Executor& executor, const Clock& clock)
      : router({}, links, executor, clock, Random(SystemSeed()), metrics),
        messenger(router, executor) {}

  obs::Registry metrics;  // not exported
  routing::Router router;
  rounds::Messenger messenger;
};

FrameTarget::FrameTarget(const std::shared_ptr<const shard::SlotTable>& table, tls::Policy tls)
    : loop_("restore", std::move(tls)) {
  loop_.RunAndWait([&] {
    links_ = std::make_unique<routing::FrameShardLinkFactory>(loop_.dialer(), "kdb-backup",
                                                              /*max_held=*/0);
    sender_ = std::make_unique<routing::ImportSender>(*links_, loop_, clock_, Random(SystemSeed()));
    loans_ = std::make_unique<LoanChannel>(*links_, loop_, clock_);
  });
  SetCatalog(table);
}

FrameTarget::~FrameTarget() {
  loop_.RunAndWait([this] {
    sender_->CloseSessions();
    loans_->router.CloseSessions();
  });
  loop_.RunAndWait([this] {
    loans_.reset();
    sender_.reset();
    links_.reset();
  });
}

void FrameTarget::SetCatalog(const std::shared_ptr<const shard::SlotTable>& table) {
  loop_.RunAndWait([&] {
    links_->SetCatalog(table->catalog());
    sender_->SetCatalog(table);
    loans_->router.SetCatalog(table);
  });
}

absl::StatusOr<std::string> FrameTarget::SendLoanOp(uint64_t gid, const wire::LoanOp& op) {
  std::promise<absl::StatusOr<std::string>> result;
  auto done = [&result](const absl::StatusOr<wire::LoanAnswer>& answer) {
    if (!answer.ok()) return result.set_value(answer.status());
    result.set_value(wire::EncodeLoanMessage(*answer));
  };
  std::future<absl::StatusOr<std::string>> answered = result.get_future();
  loop_.RunAndWait([&] { loans_->messenger.Send(gid, op, done); });
  absl::StatusOr<std::string> answer = answered.get();
  loop_.RunAndWait([] {});  // the callback has returned, so `result` may go
  return answer;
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
    sender_->Send(gid, op, [this](const auto& answer) { OnAnswer(answer); });
  });
  return absl::OkStatus();
}

void FrameTarget::OnAnswer(const absl::StatusOr<routing::ImportSender::Answer>& answer) {
  MutexLock lock(mu_);
  error_.Update(answer.status());
  if (answer.ok()) last_answer_ms_ = answer->log_time_ms;
  --in_flight_;
  answered_.NotifyAll();
}

absl::Status FrameTarget::Drain() {
  MutexLock lock(mu_);
  while (in_flight_ > 0) answered_.Wait(mu_);
  return std::exchange(error_, absl::OkStatus());
}

int64_t FrameTarget::LastAnswerMs() {
  MutexLock lock(mu_);
  return last_answer_ms_;
}

}  // namespace kdb::backup

#include "pkg/rounds/messenger.h"

#include <string>
#include <utility>

#include "pkg/redis/demoted.h"

namespace kdb::rounds {
namespace {

// Groups know these ops by their shape (wire::IsLoanOp), so the command table has no rows for them.
constexpr redis::Command LoanRow(std::string_view name, int arity, uint32_t flags) {
  return {.name = name, .arity = arity, .flags = flags, .route = redis::Route::kSingle};
}
constexpr redis::Command kLoanRow = LoanRow(wire::kLoanCommand, 2, redis::kWrite);
constexpr redis::Command kRunRow = LoanRow(wire::kRunCommand, 3, redis::kWrite);
constexpr redis::Command kFetchRow =
    LoanRow(wire::kFetchCommand, 2, redis::kReadonly | redis::kFast);

template <typename Answer>
absl::StatusOr<Answer> ReadAnswer(const routing::Reply& reply) {
  if (reply.kind == routing::ReplyKind::kUnknown) return absl::UnknownError(reply.bytes);
  if (reply.kind == routing::ReplyKind::kDiskFull) return absl::ResourceExhaustedError(reply.bytes);
  if (reply.bytes == redis::kDemotedReply) return absl::FailedPreconditionError(reply.bytes);
  if (reply.is_error()) return absl::UnavailableError(reply.bytes);
  absl::StatusOr<Answer> answer = wire::DecodeLoanMessage<Answer>(reply.bytes);
  if (answer.ok()) return answer;
  return absl::UnknownError("-UNKNOWN a shard group's reply is malformed\r\n");
}

}  // namespace

void Messenger::Send(uint64_t gid, const wire::LoanOp& op, Done<wire::LoanAnswer> done) {
  const redis::Command& row = op.kind == wire::LoanKind::kFetch ? kFetchRow : kLoanRow;
  router_.SubmitToLeader(gid, row, {row.name, wire::EncodeLoanMessage(op)},
                         Receive(std::move(done)));
}

void Messenger::SendRun(const wire::Run& run, std::string_view batch, Done<wire::RunAnswer> done) {
  router_.SubmitToLeader(run.id.home, kRunRow, {kRunRow.name, wire::EncodeLoanMessage(run), batch},
                         Receive(std::move(done)));
}

void Messenger::Later(Clock::Duration delay, Task task) {
  Task guarded = lifetime_.Guard(std::move(task));
  if (delay == Clock::Duration::zero()) return executor_.Post(std::move(guarded));
  executor_.PostAfter(delay, std::move(guarded));
}

template <typename Answer>
routing::ReplyDone Messenger::Receive(Done<Answer> done) {
  return lifetime_.Guard([this, done = std::move(done)](routing::Reply reply) mutable {
    if (done == nullptr) return;
    Later({}, [done = std::move(done), reply = std::move(reply)]() mutable {
      done(ReadAnswer<Answer>(reply));
    });
  });
}

}  // namespace kdb::rounds

#include "pkg/migrate/import/pipeline.h"

#include <fmt/format.h>

#include "pkg/base/status.h"
#include "pkg/migrate/quote_key.h"

namespace kdb::migrate {
namespace {

constexpr size_t kSendBytes = 64 << 10;

}  // namespace

absl::Status Pipeline::AwaitUntil(uint64_t unanswered_bytes) {
  KDB_RETURN_IF_ERROR(server_.Flush());
  absl::Status refusal;
  while (unanswered_bytes_ > (refusal.ok() ? unanswered_bytes : 0)) {
    const absl::StatusOr<resp::Reply> next = server_.NextReply();
    if (!next.ok()) return refusal.ok() ? next.status() : refusal;
    const resp::Reply& reply = *next;
    const Unanswered& command = unanswered_.front();
    const bool is_error = reply.type == resp::Reply::Type::kError;
    const bool exists =
        reply.type == resp::Reply::Type::kNull || (is_error && reply.text.starts_with("BUSYKEY"));
    if (exists && command.declined != nullptr) {
      ++*command.declined;
    } else if (is_error && refusal.ok()) {
      refusal = absl::AbortedError(
          fmt::format("the cluster refused {}: {}", QuoteKey(command.subject), reply.text));
    }
    unanswered_bytes_ -= command.bytes;
    unanswered_.pop_front();
  }
  return refusal;
}

absl::Status Pipeline::Enqueue(std::span<const std::string_view> args, std::string_view subject,
                               uint64_t elements, uint64_t* declined) {
  const size_t before = server_.unsent_bytes();
  server_.Queue(args);
  const uint64_t bytes = server_.unsent_bytes() - before + elements * kBytesPerElement;
  unanswered_.push_back({std::string(subject), bytes, declined});
  unanswered_bytes_ += bytes;
  // Waiting for a quarter of the queue lets the next commands go out in large writes.
  if (unanswered_bytes_ > kMaxUnansweredBytes) return AwaitUntil(kMaxUnansweredBytes / 4 * 3);
  return server_.unsent_bytes() >= kSendBytes ? server_.Flush() : absl::OkStatus();
}

absl::Status Pipeline::Drain() { return AwaitUntil(0); }

absl::StatusOr<resp::Reply> Pipeline::Execute(std::span<const std::string_view> args) {
  KDB_RETURN_IF_ERROR(Drain());
  return server_.Call(args);
}

}  // namespace kdb::migrate

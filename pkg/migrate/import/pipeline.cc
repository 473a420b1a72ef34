#include "pkg/migrate/import/pipeline.h"

#include <fmt/format.h>

#include "pkg/base/status.h"
#include "pkg/migrate/quote_key.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::migrate {
namespace {

constexpr size_t kSendBytes = 64 << 10;
constexpr size_t kMaxReplyBytes = 32 << 20;  // the largest has the code of a library

}  // namespace

void Pipeline::Encode(std::span<const std::string_view> args) {
  resp::ReplyWriter writer(resp::Version::kResp2, unsent_);
  writer.Array(args.size());
  for (const std::string_view arg : args) writer.Bulk(arg);
}

absl::Status Pipeline::Flush() {
  absl::Status status = connection_.Send(unsent_);
  unsent_.clear();
  return status;
}

absl::StatusOr<resp::Reply> Pipeline::NextReply() {
  while (true) {
    const std::string_view rest = std::string_view(received_).substr(consumed_);
    const std::optional<size_t> length = resp::ReplyLength(rest);
    if (std::optional<resp::Reply> reply = resp::ReadReply(rest); reply && length) {
      consumed_ += *length;
      return *std::move(reply);
    }
    if (!length || rest.size() > kMaxReplyBytes) {
      return absl::FailedPreconditionError(
          "the server does not speak the Redis protocol; give the address that Redis clients use");
    }
    received_.erase(0, consumed_);
    consumed_ = 0;
    KDB_RETURN_IF_ERROR(connection_.Receive(&received_));
  }
}

absl::Status Pipeline::AwaitUntil(uint64_t unanswered_bytes) {
  KDB_RETURN_IF_ERROR(Flush());
  while (unanswered_bytes_ > unanswered_bytes) {
    KDB_ASSIGN_OR_RETURN(const resp::Reply reply, NextReply());
    const Unanswered& command = unanswered_.front();
    const bool is_error = reply.type == resp::Reply::Type::kError;
    const bool exists =
        reply.type == resp::Reply::Type::kNull || (is_error && reply.text.starts_with("BUSYKEY"));
    if (exists && command.declined != nullptr) {
      ++*command.declined;
    } else if (is_error) {
      return absl::AbortedError(
          fmt::format("the cluster refused {}: {}", QuoteKey(command.subject), reply.text));
    }
    unanswered_bytes_ -= command.bytes;
    unanswered_.pop_front();
  }
  return absl::OkStatus();
}

absl::Status Pipeline::Post(std::span<const std::string_view> args, std::string_view subject,
                            uint64_t elements, uint64_t* declined) {
  const size_t before = unsent_.size();
  Encode(args);
  const uint64_t bytes = unsent_.size() - before + elements * kBytesPerElement;
  unanswered_.push_back({std::string(subject), bytes, declined});
  unanswered_bytes_ += bytes;
  // Waiting for a quarter of the queue lets the next commands go out in large writes.
  if (unanswered_bytes_ > kMaxUnansweredBytes) return AwaitUntil(kMaxUnansweredBytes / 4 * 3);
  return unsent_.size() >= kSendBytes ? Flush() : absl::OkStatus();
}

absl::Status Pipeline::Drain() { return AwaitUntil(0); }

absl::StatusOr<resp::Reply> Pipeline::Call(std::span<const std::string_view> args) {
  KDB_RETURN_IF_ERROR(Drain());
  Encode(args);
  KDB_RETURN_IF_ERROR(Flush());
  return NextReply();
}

}  // namespace kdb::migrate

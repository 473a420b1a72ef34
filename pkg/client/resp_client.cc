#include "pkg/client/resp_client.h"

#include <optional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::client {
namespace {

constexpr size_t kMaxReplyBytes = 32 << 20;  // the largest has the code of a library

}  // namespace

void RespClient::Queue(std::span<const std::string_view> args) {
  resp::ReplyWriter writer(resp::Version::kResp2, unsent_);
  writer.Array(args.size());
  for (const std::string_view arg : args) writer.Bulk(arg);
}

absl::Status RespClient::Flush() {
  absl::Status status = connection_.Send(unsent_);
  unsent_.clear();
  return status;
}

absl::StatusOr<resp::Reply> RespClient::NextReply() {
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

absl::StatusOr<resp::Reply> RespClient::Call(std::span<const std::string_view> args) {
  Queue(args);
  KDB_RETURN_IF_ERROR(Flush());
  return NextReply();
}

}  // namespace kdb::client

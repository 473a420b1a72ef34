#include "pkg/server/command_replies.h"

#include <utility>

#include "pkg/base/coding.h"

namespace kdb::server {
namespace {

constexpr size_t kMaxPartBytes = 4 << 20;

}  // namespace

void CommandReplies::Send(const shardpb::CommandsReply& reply) {
  if (connection_->queued_bytes() > max_unread_bytes_) return connection_->Close();
  connection_->Send(net::ToFrame(reply));
}

void CommandReplies::SendWriteReply(const Payload& bytes) {
  SendInParts(shardpb::CommandsReply::kWriteReplyFieldNumber, bytes);
}

void CommandReplies::SendReadReply(const Payload& bytes) {
  SendInParts(shardpb::CommandsReply::kReadReplyFieldNumber, bytes);
}

void CommandReplies::SendInParts(int field, const Payload& bytes) {
  MutexLock lock(mu_);
  size_t sent = 0;
  for (; bytes.size() - sent > kMaxPartBytes; sent += kMaxPartBytes) {
    SendField(shardpb::CommandsReply::kPartFieldNumber, bytes.Slice(sent, kMaxPartBytes));
  }
  SendField(field, bytes.Slice(sent, kMaxPartBytes));
}

// It encodes the message's one field by hand, so that a large reply is not in memory twice.
void CommandReplies::SendField(int field, Payload bytes) {
  if (connection_->queued_bytes() > max_unread_bytes_) return connection_->Close();
  constexpr uint64_t kLengthDelimited = 2;  // protobuf's wire type
  std::string head;
  AppendVarint(head, static_cast<uint64_t>(field) << 3 | kLengthDelimited);
  AppendVarint(head, bytes.size());
  std::string front = net::ToFrameFront(head, bytes.view());
  connection_->Send(std::move(front), std::move(bytes));
}

}  // namespace kdb::server

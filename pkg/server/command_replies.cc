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
  SendInParts(&shardpb::CommandsReply::mutable_write_reply, bytes);
}

void CommandReplies::SendReadReply(const Payload& bytes) {
  SendInParts(&shardpb::CommandsReply::mutable_read_reply, bytes);
}

void CommandReplies::SendInParts(Field field, const Payload& bytes) {
  MutexLock lock(mu_);
  size_t sent = 0;
  for (; bytes.size() - sent > kMaxPartBytes; sent += kMaxPartBytes) {
    SendPart(bytes.Slice(sent, kMaxPartBytes));
  }
  shardpb::CommandsReply last;
  (last.*field)()->assign(bytes.view().substr(sent));
  Send(last);
}

// It encodes the message's one field by hand, so that a large reply is not in memory twice.
void CommandReplies::SendPart(Payload part) {
  if (connection_->queued_bytes() > max_unread_bytes_) return connection_->Close();
  constexpr uint64_t kLengthDelimited = 2;  // protobuf's wire type
  std::string field;
  AppendVarint(field, uint64_t{shardpb::CommandsReply::kPartFieldNumber} << 3 | kLengthDelimited);
  AppendVarint(field, part.size());
  std::string front = net::ToFrameFront(field, part.view());
  connection_->Send(std::move(front), std::move(part));
}

}  // namespace kdb::server

#include "pkg/meta/users/confirm_stream.h"

#include "pkg/rpc/channel.h"
#include "pkg/rpc/refusals.h"

namespace kdb::meta {

ConfirmStream* ConfirmStream::Start(Operations& operations, grpc::CallbackServerContext& context) {
  auto* stream = new ConfirmStream(operations, context);
  stream->StartRead(&stream->request_);
  return stream;
}

void ConfirmStream::OnReadDone(bool ok) {
  if (!ok) return End(absl::OkStatus());
  const absl::Status status = operations_.ConfirmUsers(number_, request_, &reply_);
  status.ok() ? StartWrite(&reply_) : End(status);
}

void ConfirmStream::OnWriteDone(bool ok) { ok ? StartRead(&request_) : End(absl::OkStatus()); }

void ConfirmStream::End(const absl::Status& status) {
  operations_.CloseConfirmations(number_);
  rpc::SetLeaderHint(context_, rpc::LeaderOf(status));
  Finish(rpc::ToGrpc(status));
}

}  // namespace kdb::meta

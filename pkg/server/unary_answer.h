// The answer to a gRPC call, as a callback.
#pragma once

#include <grpcpp/grpcpp.h>

#include <utility>

#include "absl/status/statusor.h"
#include "pkg/rpc/channel.h"

namespace kdb::server {

// Finishes a call exactly once: also when a member that stops drops the callback.
template <typename Reply>
class UnaryAnswer {
 public:
  UnaryAnswer(grpc::CallbackServerContext* context, Reply* reply)
      : context_(context), reactor_(context->DefaultReactor()), reply_(reply) {}
  UnaryAnswer(UnaryAnswer&& other) noexcept
      : context_(other.context_),
        reactor_(std::exchange(other.reactor_, nullptr)),
        reply_(other.reply_) {}
  ~UnaryAnswer() {
    if (reactor_ != nullptr) (*this)(absl::UnavailableError("the member is stopping"));
  }

  grpc::ServerUnaryReactor* reactor() const { return reactor_; }
  void operator()(absl::StatusOr<Reply> result) {
    const absl::Status status = result.status();
    if (status.ok()) *reply_ = *std::move(result);
    rpc::Finish(std::exchange(reactor_, nullptr), *context_, status);
  }

 private:
  grpc::CallbackServerContext* context_;
  grpc::ServerUnaryReactor* reactor_;
  Reply* reply_;
};

}  // namespace kdb::server

// One proxy's stream of ConfirmUsers, at the server.
#pragma once

#include <grpcpp/grpcpp.h>

#include <cstdint>

#include "pkg/meta/operations.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

// It reads and answers in turn, so gRPC never calls it from two threads at once.
class ConfirmStream final
    : public grpc::ServerBidiReactor<metapb::ConfirmUsersRequest, metapb::ConfirmUsersReply> {
 public:
  // It deletes itself when the call is done. Both references outlive the call.
  static ConfirmStream* Start(Operations& operations, grpc::CallbackServerContext& context);

  void OnReadDone(bool ok) override;
  void OnWriteDone(bool ok) override;
  void OnDone() override { delete this; }

 private:
  ConfirmStream(Operations& operations, grpc::CallbackServerContext& context)
      : operations_(operations), context_(context), number_(operations.OpenConfirmations()) {}

  void End(const absl::Status& status);

  Operations& operations_;
  grpc::CallbackServerContext& context_;
  const uint64_t number_;
  metapb::ConfirmUsersRequest request_;
  metapb::ConfirmUsersReply reply_;
};

}  // namespace kdb::meta

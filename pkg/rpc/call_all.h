// Makes the same kind of call to several servers at the same time.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/base/revocable.h"
#include "pkg/rpc/call_group.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/connections.h"

namespace kdb::rpc {

// Blocks until all have ended. `start(stub, context, request, reply, done)` begins one call.
template <typename Reply, typename Service, typename Request, typename Start>
std::vector<absl::StatusOr<Reply>> CallEach(Connections<Service>& connections, CallGroup& group,
                                            const std::vector<std::string>& addresses,
                                            const Request& request,
                                            std::chrono::milliseconds timeout, Start start) {
  struct Call {
    Call(CallGroup& group, std::chrono::milliseconds timeout) : context(group, timeout) {}
    std::shared_ptr<const typename Connections<Service>::Connection> server;
    CallContext context;
    Reply reply;
    grpc::Status status;
  };
  std::deque<Call> calls;
  Revocable<std::deque<Call>> unanswered(&calls);  // used by the callbacks
  for (const std::string& address : addresses) {
    Call& call = calls.emplace_back(group, timeout);
    call.server = connections.To(address);
    start(
        *call.server->stub->async(), &call.context, &request, &call.reply,
        [&call, use = unanswered.Use()](grpc::Status status) { call.status = std::move(status); });
  }
  unanswered.Revoke();
  std::vector<absl::StatusOr<Reply>> replies;
  for (size_t i = 0; i < addresses.size(); ++i) {
    absl::Status status = FromServer(addresses[i], calls[i].status);
    if (status.ok()) {
      replies.emplace_back(std::move(calls[i].reply));
    } else {
      replies.emplace_back(std::move(status));
    }
  }
  return replies;
}

}  // namespace kdb::rpc

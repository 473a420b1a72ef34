#include "pkg/rpc/copies_client.h"

#include <utility>

#include "pkg/rpc/call_all.h"

namespace kdb::rpc {

CopiesClient::Replies CopiesClient::Inspect(const std::vector<std::string>& addresses,
                                            Timeout timeout) {
  return CallEach<rescuepb::ServerState>(
      connections_, calls_, addresses, rescuepb::InspectRequest(), timeout,
      [](auto& stub, auto* context, auto* request, auto* reply, auto done) {
        stub.Inspect(context, request, reply, std::move(done));
      });
}

CopiesClient::Replies CopiesClient::Fence(const std::vector<std::string>& addresses,
                                          const rescuepb::FenceRequest& request, Timeout timeout) {
  return CallEach<rescuepb::ServerState>(
      connections_, calls_, addresses, request, timeout,
      [](auto& stub, auto* context, auto* fence, auto* reply, auto done) {
        stub.Fence(context, fence, reply, std::move(done));
      });
}

}  // namespace kdb::rpc

// The KV API (proto/kv.proto) over the router of one I/O thread.
#pragma once

#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/http2/service.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/kv_api/kv_api_caller.h"

namespace kdb::proxy {

// What an error reply ("-CODE text") means to a caller of the KV API; proto/kv.proto lists it.
absl::Status StatusOfError(std::string_view reply);

// On the thread's loop only, or while that does not run.
class KvApiService final : public http2::Service {
 public:
  // `thread` outlives the service.
  KvApiService(IoThread& thread, size_t max_value_bytes)
      : thread_(thread), max_value_bytes_(max_value_bytes), caller_(thread.context()) {}

  bool Has(std::string_view path) const override;
  std::unique_ptr<http2::PendingCall> Start(http2::Call& call) override;
  std::unique_ptr<http2::RequestRoom> NewRoom(size_t bytes,
                                              const http2::RequestRoom::Events& events) override;

 private:
  class EarlyCall;

  // As Start, once the users are known.
  std::unique_ptr<http2::PendingCall> Begin(http2::Call& call, std::string_view request);

  IoThread& thread_;
  const size_t max_value_bytes_;
  KvApiCaller caller_;
};

}  // namespace kdb::proxy

// Counts large requests of the KV API in the same intake as those of Redis clients.
#pragma once

#include <cstddef>
#include <memory>

#include "pkg/http2/service.h"

namespace kdb::proxy {

class IoThread;

// The room is used on `thread`, which outlives it.
std::unique_ptr<http2::RequestRoom> NewKvApiRoom(IoThread& thread, size_t bytes,
                                                 const http2::RequestRoom::Events& events);

}  // namespace kdb::proxy

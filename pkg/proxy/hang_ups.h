// Notices clients that close their connections while the proxy does not read them. Asio reports
// the end of a stream only after all its input, so this class has its own epoll set.
#pragma once

#include <cstdint>

#include "absl/functional/function_ref.h"

namespace kdb::proxy {

// Not thread-safe.
class HangUps {
 public:
  HangUps();
  ~HangUps();
  HangUps(const HangUps&) = delete;
  HangUps& operator=(const HangUps&) = delete;

  // Watches the socket until it is closed. Returns false if the kernel has no memory for that.
  [[nodiscard]] bool Watch(int socket, uint64_t client_id) const;
  // Reports each watched client that has closed or reset its side, once for each Watch.
  void Take(absl::FunctionRef<void(uint64_t client_id)> report) const;

 private:
  const int epoll_;
};

}  // namespace kdb::proxy

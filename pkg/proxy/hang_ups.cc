#include "pkg/proxy/hang_ups.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <array>

#include "pkg/base/check.h"

namespace kdb::proxy {

HangUps::HangUps() : epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  KDB_CHECK(epoll_ >= 0, "cannot create an epoll set; check the limit of open files");
}

HangUps::~HangUps() { close(epoll_); }

// The set still has the socket of a client that has returned from another thread.
bool HangUps::Watch(int socket, uint64_t client_id) const {
  epoll_event event{.events = EPOLLRDHUP | EPOLLONESHOT, .data = {.u64 = client_id}};
  return epoll_ctl(epoll_, EPOLL_CTL_ADD, socket, &event) == 0 ||
         epoll_ctl(epoll_, EPOLL_CTL_MOD, socket, &event) == 0;
}

void HangUps::Take(absl::FunctionRef<void(uint64_t client_id)> report) const {
  constexpr int kAtOnce = 32;
  std::array<epoll_event, kAtOnce> events{};
  for (int count = kAtOnce; count == kAtOnce;) {
    count = epoll_wait(epoll_, events.data(), kAtOnce, /*timeout=*/0);
    for (int i = 0; i < count; ++i) report(events[static_cast<size_t>(i)].data.u64);
  }
}

}  // namespace kdb::proxy

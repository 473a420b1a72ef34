// Holds new client connections until it is known whether they speak TLS, and until their handshake
// is done. Both ports tell TLS by the first byte, so that clients can switch one by one.
#pragma once

#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <memory>
#include <string_view>
#include <unordered_set>

#include "absl/functional/any_invocable.h"
#include "pkg/base/executor.h"
#include "pkg/net/socket.h"

namespace kdb::proxy {

struct IoShared;

enum class Protocol : uint8_t { kResp, kHttp2 };

// Each I/O thread has one, and uses it alone. Its connections count towards max-clients.
class ClientGate {
 public:
  using Admit = absl::AnyInvocable<void(net::Socket socket)>;

  // `on_leave` is called whenever a connection has left the gate. `shared` outlives it.
  ClientGate(IoShared& shared, Task on_leave) : shared_(shared), on_leave_(std::move(on_leave)) {}

  // Calls `admit` unless the client is refused or leaves. Without client TLS that happens at once.
  void Open(asio::ip::tcp::socket socket, Protocol protocol, Admit admit);
  // Sends `reply`, a constant, to a RESP client in the way that it speaks, and closes. If many are
  // being refused already, it only closes.
  void Refuse(asio::ip::tcp::socket socket, std::string_view reply);

  void CloseAll(Protocol protocol);
  bool empty() const { return visitors_.empty(); }

 private:
  class Visitor;

  IoShared& shared_;
  Task on_leave_;
  std::unordered_set<std::shared_ptr<Visitor>> visitors_;  // shared with their operations
  size_t refusing_ = 0;
};

}  // namespace kdb::proxy

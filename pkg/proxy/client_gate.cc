#include "pkg/proxy/client_gate.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <array>
#include <asio/steady_timer.hpp>
#include <utility>
#include <vector>

#include "pkg/net/address.h"
#include "pkg/net/handshake.h"
#include "pkg/proxy/io_thread.h"

namespace kdb::proxy {
namespace {

constexpr std::chrono::seconds kHandshakeLimit{10};
constexpr std::chrono::seconds kFarewellLimit{1};  // for a refused client to read why
constexpr size_t kMaxRefusing = 32;
constexpr std::string_view kRespNeedsTls = "-ERR this port requires TLS\r\n";
// gRPC clients report the status of an HTTP/1.1 response.
constexpr std::string_view kHttpNeedsTls =
    "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nthis port requires TLS\n";

}  // namespace

class ClientGate::Visitor final : public std::enable_shared_from_this<Visitor> {
 public:
  // A visitor with a `refusal` is over the limit of clients, and has no `admit`.
  Visitor(ClientGate& gate, asio::ip::tcp::socket socket, Protocol protocol, Admit admit,
          std::string_view refusal)
      : gate_(gate),
        shared_(gate.shared_),
        protocol_(protocol),
        refusal_(refusal),
        admit_(std::move(admit)),
        host_(net::PeerHost(socket.native_handle())),
        timer_(socket.get_executor()),
        socket_(std::move(socket)) {}

  Protocol protocol() const { return protocol_; }

  void Start() {
    gate_.visitors_.insert(shared_from_this());
    if (refusal_.empty()) {
      shared_.info.connected.fetch_add(1);
    } else {
      ++gate_.refusing_;
    }
    asio::error_code ignored;
    socket_.tcp().set_option(asio::socket_base::keep_alive(true), ignored);
    // Pools of plain Redis clients open connections long before they use them.
    const bool may_idle =
        protocol_ == Protocol::kResp && refusal_.empty() && !shared_.client_tls.required();
    if (!may_idle) CloseAfter(kHandshakeLimit);
    When(&Visitor::Peek);
  }

  void Close() {
    if (closed_) return;
    if (end_handshake_) end_handshake_();
    socket_.Close();
    Leave();
  }

 private:
  // Runs `step` once the socket is readable.
  void When(void (Visitor::*step)()) {
    socket_.tcp().async_wait(asio::ip::tcp::socket::wait_read,
                             [self = shared_from_this(), step](const asio::error_code&) {
                               if (!self->closed_) ((*self).*step)();
                             });
  }

  void Peek() {
    char first = 0;
    asio::error_code error;
    socket_.tcp().receive(asio::buffer(&first, 1), asio::socket_base::message_peek, error);
    if (error == asio::error::would_block) return When(&Visitor::Peek);
    if (error) return Close();
    if (first == tls::kHandshakeByte) return ShakeHands();
    if (!shared_.client_tls.required()) return Pass();
    Complain(shared_.metrics.refused_plain, "it does not use TLS, which is required");
    SayFarewell(protocol_ == Protocol::kResp ? kRespNeedsTls : kHttpNeedsTls);
  }

  void ShakeHands() {
    CloseAfter(kHandshakeLimit);
    auto stream = tls::Stream::Accept(shared_.client_tls.credentials, socket_.tcp().native_handle(),
                                      protocol_ == Protocol::kHttp2);
    auto done = [self = shared_from_this()](absl::StatusOr<net::Socket> socket) {
      if (!socket.ok()) {
        self->Complain(self->shared_.metrics.failed_handshakes,
                       "TLS handshake failed: " + std::string(socket.status().message()));
        return self->Close();
      }
      self->socket_ = *std::move(socket);
      self->Pass();
    };
    end_handshake_ = net::StartHandshake(net::Socket(std::move(socket_.tcp()), std::move(stream)),
                                         std::move(done));
  }

  void Pass() {
    if (!refusal_.empty()) return SayFarewell(refusal_);
    admit_(std::move(socket_));
    Leave();
  }

  // A new socket always has room for the text.
  void SayFarewell(std::string_view text) {
    const asio::const_buffer bytes = asio::buffer(text);
    asio::error_code error;
    socket_.WriteSome({&bytes, 1}, 0, error);
    if (error) return Close();
    farewell_ = true;
    socket_.ShutdownSend();
    CloseAfter(kFarewellLimit);
    Discard();
  }

  // Closing with unread input would reset the connection, and the client would lose the text.
  void Discard() {
    std::array<char, 4096> input{};
    asio::error_code error;
    socket_.tcp().read_some(asio::buffer(input), error);
    error&& error != asio::error::would_block ? Close() : When(&Visitor::Discard);
  }

  void CloseAfter(std::chrono::seconds limit) {
    timer_.expires_after(limit);
    timer_.async_wait([self = shared_from_this()](const asio::error_code& stopped) {
      if (stopped || self->closed_) return;
      if (!self->farewell_) {
        self->Complain(self->shared_.metrics.failed_handshakes, "TLS handshake timed out");
      }
      self->Close();
    });
  }

  void Complain(obs::Counter& counter, std::string_view why) {
    counter.Increment();
    shared_.refusals.Warn(fmt::format("refused client {}: {}", host_, why),
                          shared_.context.clock.Now());
  }

  void Leave() {
    closed_ = true;
    timer_.cancel();
    if (refusal_.empty()) {
      shared_.info.connected.fetch_sub(1);
    } else {
      --gate_.refusing_;
    }
    gate_.visitors_.erase(shared_from_this());
    gate_.on_leave_();
  }

  ClientGate& gate_;
  IoShared& shared_;
  const Protocol protocol_;
  const std::string_view refusal_;
  Admit admit_;
  const std::string host_;
  asio::steady_timer timer_;
  net::Socket socket_;  // the handshake has it meanwhile
  net::CancelHandshake end_handshake_;
  bool farewell_ = false;
  bool closed_ = false;
};

void ClientGate::Open(asio::ip::tcp::socket socket, Protocol protocol, Admit admit) {
  if (!shared_.client_tls.accepts()) return admit(net::Socket(std::move(socket)));
  std::make_shared<Visitor>(*this, std::move(socket), protocol, std::move(admit), "")->Start();
}

void ClientGate::Refuse(asio::ip::tcp::socket socket, std::string_view reply) {
  if (refusing_ >= kMaxRefusing) return;
  std::make_shared<Visitor>(*this, std::move(socket), Protocol::kResp, nullptr, reply)->Start();
}

void ClientGate::CloseAll(Protocol protocol) {
  for (const auto& visitor : std::vector(visitors_.begin(), visitors_.end())) {
    if (visitor->protocol() == protocol) visitor->Close();
  }
}

}  // namespace kdb::proxy

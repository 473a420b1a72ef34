// A non-blocking TCP socket that may carry TLS. Frames, RESP and HTTP/2 all run on it.
#pragma once

#include <asio/buffer.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "pkg/tls/stream.h"

namespace kdb::net {

// Not thread-safe, but one thread may wait while another writes.
class Socket {
 public:
  static constexpr size_t kMaxGather = 64;

  // Switches `tcp` to non-blocking calls without Nagle's delay. Reads and writes need `tls` to have
  // finished its handshake (handshake.h).
  explicit Socket(asio::ip::tcp::socket tcp, std::unique_ptr<tls::Stream> tls = nullptr);

  // For addresses and options, and for reading bytes that are thrown away.
  asio::ip::tcp::socket& tcp() { return tcp_; }
  // Null for a plain connection.
  tls::Stream* tls() const { return tls_.get(); }

  // Both set `error` to would_block when they have to wait. The peer's end is the error eof.
  size_t ReadSome(std::span<char> space, asio::error_code& error);
  // After would_block, the next call must start with the same bytes. `flags` are those of send.
  size_t WriteSome(std::span<const asio::const_buffer> pieces, int flags, asio::error_code& error);
  // Returns the text for an error of these two.
  std::string Describe(const asio::error_code& error) const;

  template <typename Handler>
  void WaitReadable(Handler handler) {
    // Bytes inside OpenSSL never make the socket readable.
    if (!buffered()) return tcp_.async_wait(asio::ip::tcp::socket::wait_read, std::move(handler));
    asio::post(tcp_.get_executor(),
               [handler = std::move(handler)]() mutable { handler(asio::error_code()); });
  }
  template <typename Handler>
  void WaitWritable(Handler handler) {
    tcp_.async_wait(asio::ip::tcp::socket::wait_write, std::move(handler));
  }
  bool HasInput();

  // Ends this side. Input can still be read from tcp().
  void ShutdownSend();
  void Close();
  // Returns the same connection on `loop`. This one is of no use afterwards, also after an error.
  absl::StatusOr<Socket> MoveTo(asio::io_context& loop);

 private:
  bool buffered() const { return tls_ != nullptr && tls_->buffered(); }

  asio::ip::tcp::socket tcp_;
  std::unique_ptr<tls::Stream> tls_;
};

}  // namespace kdb::net

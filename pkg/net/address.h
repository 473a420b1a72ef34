// Addresses (pkg/base/host_port.h) and sockets.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <string>

#include "absl/status/statusor.h"

namespace kdb::net {

// ParseAddress reads it back.
std::string FormatAddress(const asio::ip::tcp::endpoint& endpoint);

// Returns the IP address of a socket's peer, for logs; "?" if it is gone.
std::string PeerHost(int fd);

// What was written and the peer has not acknowledged, the end of the stream included; 0: unknown.
int UnacknowledgedBytes(asio::ip::tcp::socket& socket);

// The same connection on `loop`. `socket` is of no use afterwards, also after an error.
absl::StatusOr<asio::ip::tcp::socket> MoveSocket(asio::ip::tcp::socket& socket,
                                                 asio::io_context& loop);

// A listening socket. UNAVAILABLE names the address and the reason.
absl::StatusOr<asio::ip::tcp::acceptor> Bind(asio::io_context& io, const std::string& address);

}  // namespace kdb::net

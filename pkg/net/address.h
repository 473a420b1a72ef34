// Addresses (pkg/base/host_port.h) and sockets.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <string>

#include "absl/status/statusor.h"

namespace kdb::net {

// A socket for both families shows IPv4 addresses as ::ffff:a.b.c.d. Returns those as IPv4.
asio::ip::address Unmapped(const asio::ip::address& address);

// ParseAddress reads it back.
std::string FormatAddress(const asio::ip::tcp::endpoint& endpoint);

// Returns the IP address of a socket's peer, for logs; "?" if it is gone.
std::string PeerHost(int fd);

// What was written and the peer has not acknowledged, the end of the stream included; 0: unknown.
int UnacknowledgedBytes(asio::ip::tcp::socket& socket);

// The same connection on `loop`. `socket` is of no use afterwards, also after an error.
absl::StatusOr<asio::ip::tcp::socket> MoveSocket(asio::ip::tcp::socket& socket,
                                                 asio::io_context& loop);

// A listening socket. Without a host it takes both families, or IPv4 on a kernel without IPv6.
// UNAVAILABLE names the address and the reason.
absl::StatusOr<asio::ip::tcp::acceptor> Bind(asio::io_context& io, const std::string& address);

}  // namespace kdb::net

// Finds the Unix user at the other end of a TCP connection within this machine.
#pragma once

#include <sys/types.h>

#include <asio/ip/tcp.hpp>
#include <istream>

#include "absl/status/statusor.h"

namespace kdb::net {

// Returns the user who owns the peer's socket. It asks the kernel, which takes some microseconds.
// CANCELLED: the peer has closed its socket, which then has no owner. NOT_FOUND: the peer is in
// another network namespace or behind an address translation, or the kernel does not list sockets.
// FAILED_PRECONDITION: this user namespace cannot tell the owner from the users outside it.
absl::StatusOr<uid_t> PeerUser(int fd);

// The same answer for the socket from `source` to `target`, out of the text of /proc/net/tcp or
// /proc/net/tcp6. Sandboxes and emulators often have only these files.
absl::StatusOr<uid_t> UserInSocketTable(std::istream& table, const asio::ip::tcp::endpoint& source,
                                        const asio::ip::tcp::endpoint& target);

}  // namespace kdb::net

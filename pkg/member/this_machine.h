// Tells whether an address or a caller is on this machine, without asking a name server.
// All functions are thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace kdb::member {

// Whether "host:port" has a name that machines may resolve differently: neither an IP address nor
// localhost.
bool HasHostName(const std::string& address);
// Whether the host of "host:port" is an IP address of this machine, its host name, or a name that
// its /etc/hosts maps to such an IP address.
bool LeadsToThisMachine(const std::string& address);
// `peer` is as gRPC gives it, such as "ipv4:10.0.0.1:4000". False if it has no IP address.
bool IsOnAnotherMachine(std::string_view peer);

}  // namespace kdb::member

// Looks up the addresses of names on an event loop: a name server that does not answer holds no
// thread, and nobody waits for it at the end.
#pragma once

#include <algorithm>
#include <asio/io_context.hpp>
#include <asio/ip/address.hpp>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace kdb::net {

using IpAddresses = std::vector<asio::ip::address>;

// Whether a name with the addresses `known` has lost `address`. An answer may lack the other
// family.
inline bool IsStale(const asio::ip::address& address, const IpAddresses& known) {
  const auto same_family = [&address](const auto& a) { return a.is_v4() == address.is_v4(); };
  return std::ranges::any_of(known, same_family) && std::ranges::count(known, address) == 0;
}

// Not thread-safe: used on the loop that calls `done`.
class NameClient {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<IpAddresses>)>;

  // Ends all look-ups; their `done` is dropped.
  virtual ~NameClient() = default;
  // `done` gets at least one address, or UNAVAILABLE with the reason. It is called once, never
  // before LookUp returns.
  virtual void LookUp(const std::string& host, Done done) = 0;
};

// Reads /etc/hosts, and then asks DNS as /etc/resolv.conf says. A lost query is repeated after half
// a second. `servers`, if not empty, replaces those of /etc/resolv.conf: "address:port,...". `io`
// outlives the client.
std::unique_ptr<NameClient> NewDnsClient(asio::io_context& io, std::string servers = {});

}  // namespace kdb::net

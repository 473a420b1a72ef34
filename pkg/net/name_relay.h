// A name server on loopback that answers from a NameClient. gRPC has no public interface for
// another resolver, but a channel's target can name the DNS server to use.
#pragma once

#include <asio/ip/udp.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "pkg/net/name_client.h"

namespace kdb::net {

// The name to ask a relay for. It ends in a dot, so that the asker applies no search list.
std::string RelayedName(const std::string& host);
// The reverse. The final dot is optional.
std::string HostOfRelayed(std::string name);

// A DNS query for the addresses of one name (RFC 1035, section 4.1).
class RelayedQuery {
 public:
  // Nothing for any other packet.
  static std::optional<RelayedQuery> Parse(const std::string& packet);

  const std::string& host() const { return host_; }
  // Has as many addresses of the query's family as fit in 512 bytes.
  std::string Reply(const absl::StatusOr<IpAddresses>& found) const;

 private:
  std::string head_;  // the header and the question
  std::string host_;
  bool v4_ = false;
};

// Used on the loop that runs `io`, and destroyed after that loop has stopped.
class NameRelay {
 public:
  static constexpr size_t kMaxWaiting = 4096;  // more queries are dropped, and askers repeat them

  // Null if there is no socket to be had. May be called on any thread. `names` outlives the relay.
  static std::unique_ptr<NameRelay> Open(asio::io_context& io, NameClient& names);

  // On 127.0.0.1. May be called on any thread.
  uint16_t port() const { return port_; }

 private:
  NameRelay(asio::io_context& io, NameClient& names) : names_(names), socket_(io) {}
  void Receive();
  void Answer(const RelayedQuery& query);

  NameClient& names_;
  asio::ip::udp::socket socket_;
  uint16_t port_ = 0;
  std::string packet_;
  asio::ip::udp::endpoint from_;
  size_t waiting_ = 0;
};

}  // namespace kdb::net

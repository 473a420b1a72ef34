// Single questions to name servers, and the files in /etc that come before them.
#pragma once

#include <memory>
#include <string>

#include "pkg/net/name_client.h"
#include "pkg/net/search_list.h"

namespace kdb::net {

enum class IpFamily { kV4, kV6 };

// Not thread-safe: used on the loop that calls `done`.
class NameServers {
 public:
  // A question that gets no answer is sent this many times, after 0, 0.5 and 1.5 s.
  static constexpr int kTries = 3;
  // Dropping it ends the question; that is also allowed within `done`.
  using Question = std::shared_ptr<void>;

  virtual ~NameServers() = default;
  // Both read their file as it is now.
  virtual IpAddresses InHostsFile(const std::string& host) = 0;
  virtual SearchList ReadSearchList() = 0;
  // Asks for exactly `name`. `done` is called once, never before Ask returns. No addresses: the
  // name has none of this family. NOT_FOUND: there is no such name. UNAVAILABLE: no usable answer.
  virtual Question Ask(const std::string& name, IpFamily family, NameClient::Done done) = 0;
};

// `servers`, if not empty, replaces those of /etc/resolv.conf: "address:port,...". `io` outlives
// the result and its questions.
std::unique_ptr<NameServers> NewNameServers(asio::io_context& io, std::string servers);

}  // namespace kdb::net

// Makes TCP connections to "host:port".
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/net/names.h"
#include "pkg/tls/policy.h"

namespace kdb::net {

// Used on the loop that runs `io`, where nothing else is said.
class Dialer {
 public:
  // How long all addresses of a name may take together.
  static constexpr std::chrono::milliseconds kTimeout{2000};
  // An address that does not answer holds up the next one for so long.
  static constexpr std::chrono::milliseconds kNextAfter{250};

  // `io` and `clock` outlive it, and it outlives its users.
  Dialer(asio::io_context& io, const Clock& clock, tls::Policy tls = {})
      : io_(io), names_(NewDnsClient(io), clock), tls_(std::move(tls)) {}
  Dialer(asio::io_context& io, const Clock& clock, std::unique_ptr<NameClient> names)
      : io_(io), names_(std::move(names), clock) {}

  // These two may be called on any thread.
  asio::io_context& io() { return io_; }
  const tls::Policy& tls() const { return tls_; }

  struct Events {
    // A socket, or why there is none; called once, never before Start returns.
    absl::AnyInvocable<void(absl::StatusOr<asio::ip::tcp::socket>)> done;
    // After it was connected to where the name was last found: it is somewhere else now.
    absl::AnyInvocable<void()> moved;
  };
  // Ends an attempt to connect: nothing is called any more.
  using Cancel = std::function<void()>;
  // Addresses that are known are tried at once, and beside them the name is looked up. The result
  // is to be kept as long as `moved` matters. INVALID_ARGUMENT: `address` is none.
  Cancel Start(const std::string& address, Events events);
  // Has the name looked up unless it is known, for a later Start.
  void Prepare(const std::string& address);
  // Has the name looked up, even if it is known.
  void Refresh(const std::string& address);
  // The first few IP addresses of the name's last successful look-up.
  std::vector<std::string> FoundIps(const std::string& address);
  // Whether the name is known to have left `ip`. Also has the name looked up, for the next call.
  bool HasMoved(const std::string& address, const asio::ip::address& ip);
  // A process that claims `address` has come `from` "host:port". That source counts only if it is
  // among `its_ips`, the process's own FoundIps. Names::NoteHeard has further conditions.
  void NoteHeard(const std::string& address, const std::string& from,
                 const std::vector<std::string>& its_ips);

 private:
  class Attempt;

  asio::io_context& io_;
  Names names_;
  const tls::Policy tls_ = {};
};

}  // namespace kdb::net

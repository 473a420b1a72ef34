#include "pkg/net/dialer.h"

#include <fmt/format.h>

#include <algorithm>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "pkg/base/host_port.h"
#include "pkg/base/mutant.h"
#include "pkg/net/address.h"

namespace kdb::net {
namespace {

using asio::ip::tcp;

// So many sockets a name server may make this process open at once.
constexpr size_t kMaxAddresses = 8;

// A host may be an address itself.
std::optional<asio::ip::address> AsAddress(const std::string& host) {
  asio::error_code is_name;
  asio::ip::address address = asio::ip::make_address(host, is_name);
  if (is_name) return std::nullopt;
  return Unmapped(address);
}

// Returns the host of "host:port" if that host is a name.
std::optional<std::string> NameIn(const std::string& address) {
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  if (!where.ok() || AsAddress(where->host)) return std::nullopt;
  return where->host;
}

}  // namespace

// Tries the addresses one after the other, each beside those that have not answered.
class Dialer::Attempt final : public Names::Listener, public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(Dialer& dialer, std::string address, Events events)
      : dialer_(dialer),
        address_(std::move(address)),
        events_(std::move(events)),
        limit_(dialer.io_),
        next_(dialer.io_) {}

  void Start() {
    if (state_ != State::kTrying) return;
    absl::StatusOr<HostPort> where = ParseAddress(address_);
    if (!where.ok()) return Fail(where.status());
    port_ = static_cast<uint16_t>(std::stoi(where->port));
    limit_.expires_after(kTimeout);
    limit_.async_wait([self = shared_from_this()](const asio::error_code& stopped) {
      if (!stopped) self->Fail(self->Broken("timed out"));
    });
    if (std::optional<asio::ip::address> literal = AsAddress(where->host)) return Try({*literal});
    host_ = std::move(where->host);
    LookUp();
  }

  void Cancel() {
    End(State::kEnded);
    events_ = {};
  }

 private:
  enum class State { kTrying, kConnected, kEnded };
  struct Socket {
    Socket(asio::io_context& io, asio::ip::address to) : socket(io), to(std::move(to)) {}
    tcp::socket socket;
    const asio::ip::address to;
    bool failed = false;
  };

  // --- Names::Listener.

  void OnFound(const IpAddresses& addresses) override {
    if (state_ == State::kConnected && IsStale(connected_to_, addresses)) {
      End(State::kEnded);
      return std::exchange(events_.moved, nullptr)();
    }
    if (state_ != State::kTrying) return;
    asio::error_code ignored;
    for (const auto& tried : sockets_) {
      if (IsStale(tried->to, addresses)) tried->socket.close(ignored);
    }
    waiting_.clear();
    Try(addresses);
  }
  void OnNotFound(const absl::Status& why) override {
    if (sockets_.empty()) Fail(Broken(std::string(why.message())));
  }

  // --- Connecting.

  void LookUp() {
    const Names::Answer known = dialer_.names_.Ask(host_, weak_from_this());
    if (known.addresses.empty() && !known.pending)
      return Fail(Broken(std::string(known.error.message())));
    Try(known.addresses);
  }

  void Try(const IpAddresses& addresses) {
    for (const asio::ip::address& address : addresses) {
      const bool tried = std::any_of(sockets_.begin(), sockets_.end(),
                                     [&address](const auto& s) { return s->to == address; });
      if (!tried && sockets_.size() + waiting_.size() < kMaxAddresses) waiting_.push_back(address);
    }
    TryNext();
  }

  void TryNext() {
    if (!waiting_.empty()) Connect();
    if (waiting_.empty() && host_.empty()) return;
    // When no address answers, the server may be about to move.
    next_.expires_after(waiting_.empty() ? Names::kAskEvery : kNextAfter);
    next_.async_wait([self = shared_from_this()](const asio::error_code& stopped) {
      if (stopped || self->state_ != State::kTrying) return;
      self->waiting_.empty() ? self->LookUp() : self->TryNext();
    });
  }

  void Connect() {
    sockets_.push_back(std::make_unique<Socket>(dialer_.io_, waiting_.front()));
    waiting_.pop_front();
    Socket& now = *sockets_.back();
    now.socket.async_connect(tcp::endpoint(now.to, port_),
                             [self = shared_from_this(), &now](const asio::error_code& error) {
                               // Else `now` is gone.
                               if (self->state_ == State::kTrying)
                                 error ? self->OnError(now, error) : self->Finish(now);
                             });
  }

  // What is still looked up is for the next attempt: whoever waits for it here, with a name server
  // that is dead, would wait in vain.
  void OnError(Socket& socket, const asio::error_code& error) {
    socket.failed = true;
    if (!waiting_.empty()) return TryNext();
    const bool all_failed =
        std::all_of(sockets_.begin(), sockets_.end(), [](const auto& s) { return s->failed; });
    if (all_failed) Fail(Broken(error.message()));
  }

  void Finish(Socket& socket) {
    connected_to_ = socket.to;
    if (!host_.empty()) dialer_.names_.NoteOpened(host_, socket.to);
    tcp::socket connected = std::move(socket.socket);
    End(State::kConnected);
    std::exchange(events_.done, nullptr)(std::move(connected));
  }

  void Fail(absl::Status why) {
    if (state_ != State::kTrying) return;
    End(State::kEnded);
    std::exchange(events_.done, nullptr)(std::move(why));
  }

  void End(State state) {
    state_ = state;
    limit_.cancel();
    next_.cancel();
    sockets_.clear();
  }

  absl::Status Broken(const std::string& why) const {
    return absl::UnavailableError(
        fmt::format("{} {}: {}", sockets_.empty() ? "looking up" : "connecting to", address_, why));
  }

  Dialer& dialer_;
  const std::string address_;
  Events events_;
  asio::steady_timer limit_;
  asio::steady_timer next_;
  std::string host_;  // if it is a name
  uint16_t port_ = 0;
  State state_ = State::kTrying;
  std::deque<asio::ip::address> waiting_;
  std::vector<std::unique_ptr<Socket>> sockets_;
  asio::ip::address connected_to_;
};

Dialer::Cancel Dialer::Start(const std::string& address, Events events) {
  auto attempt = std::make_shared<Attempt>(*this, address, std::move(events));
  asio::post(io_, [attempt] { attempt->Start(); });
  return [attempt] { attempt->Cancel(); };
}

void Dialer::Prepare(const std::string& address) {
  if (const auto name = NameIn(address)) names_.Prepare(*name);
}

void Dialer::Refresh(const std::string& address) {
  if (const auto name = NameIn(address)) names_.Ask(*name, {});
}

std::vector<std::string> Dialer::FoundIps(const std::string& address) {
  const auto name = NameIn(address);
  if (!name) return {};
  std::vector<std::string> ips;
  for (const asio::ip::address& ip : names_.Found(*name)) {
    if (ips.size() < kMaxAddresses) ips.push_back(ip.to_string());
  }
  return ips;
}

bool Dialer::HasMoved(const std::string& address, const asio::ip::address& ip) {
  const auto name = NameIn(address);
  return name && !ip.is_unspecified() && IsStale(ip, names_.Ask(*name, {}).addresses);
}

void Dialer::NoteHeard(const std::string& address, const std::string& from,
                       const std::vector<std::string>& its_ips) {
  const auto name = NameIn(address);
  const absl::StatusOr<HostPort> source = ParseAddress(from);
  if (!name || !source.ok()) return;
  const std::optional<asio::ip::address> heard = AsAddress(source->host);
  const bool listed = std::ranges::count(its_ips, heard, AsAddress) > 0;
  if (heard && (listed || KDB_MUTANT(heard_address_is_trusted))) names_.NoteHeard(*name, *heard);
}

}  // namespace kdb::net

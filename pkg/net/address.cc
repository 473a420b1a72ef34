#include "pkg/net/address.h"

#include <fmt/format.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <asio/ip/v6_only.hpp>
#include <utility>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"

namespace kdb::net {
namespace {

using asio::ip::tcp;

constexpr int kBacklog = 1024;

absl::Status CannotListen(const std::string& address, const asio::error_code& error) {
  return absl::UnavailableError(fmt::format("cannot listen on {}: {}", address, error.message()));
}

tcp::acceptor ListenOn(asio::io_context& io, const tcp::endpoint& endpoint, bool both_families,
                       asio::error_code& error) {
  tcp::acceptor acceptor(io);
  acceptor.open(endpoint.protocol(), error);
  if (!error && both_families) acceptor.set_option(asio::ip::v6_only(false), error);
  if (!error) acceptor.set_option(asio::socket_base::reuse_address(true), error);
  if (!error) acceptor.bind(endpoint, error);
  if (!error) acceptor.listen(kBacklog, error);
  return acceptor;
}

}  // namespace

asio::ip::address Unmapped(const asio::ip::address& address) {
  if (!address.is_v6() || !address.to_v6().is_v4_mapped()) return address;
  return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
}

std::string FormatAddress(const tcp::endpoint& endpoint) {
  const asio::ip::address host = Unmapped(endpoint.address());
  return host.is_v6() ? fmt::format("[{}]:{}", host.to_string(), endpoint.port())
                      : fmt::format("{}:{}", host.to_string(), endpoint.port());
}

std::string PeerHost(int fd) {
  tcp::endpoint peer;
  auto size = static_cast<socklen_t>(peer.capacity());
  return ::getpeername(fd, peer.data(), &size) == 0 ? Unmapped(peer.address()).to_string() : "?";
}

int UnacknowledgedBytes(tcp::socket& socket) {
  int bytes = 0;
  return ::ioctl(socket.native_handle(), SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

absl::StatusOr<tcp::socket> MoveSocket(tcp::socket& socket, asio::io_context& loop) {
  asio::error_code error;
  const auto protocol = socket.local_endpoint(error).protocol();
  const int fd = socket.release(error);
  if (error) return absl::UnavailableError(error.message());
  tcp::socket moved(loop);
  moved.assign(protocol, fd, error);
  if (!error) return moved;
  ::close(fd);
  return absl::UnavailableError(error.message());
}

absl::StatusOr<tcp::acceptor> Bind(asio::io_context& io, const std::string& address) {
  KDB_ASSIGN_OR_RETURN(HostPort where, ParseAddress(address));
  asio::error_code error;
  if (where.host.empty()) {
    const auto port = static_cast<uint16_t>(std::stoi(where.port));
    tcp::acceptor both = ListenOn(io, {tcp::v6(), port}, /*both_families=*/true, error);
    if (!error) return both;
    if (error == asio::error::address_in_use) return CannotListen(address, error);
    where.host = "0.0.0.0";
  }
  tcp::resolver resolver(io);
  auto found = resolver.resolve(where.host, where.port, tcp::resolver::passive, error);
  if (error || found.empty()) return CannotListen(address, error);
  tcp::acceptor acceptor = ListenOn(io, found.begin()->endpoint(), /*both_families=*/false, error);
  if (error) return CannotListen(address, error);
  return acceptor;
}

}  // namespace kdb::net

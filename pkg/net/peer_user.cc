#include "pkg/net/peer_user.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/nsfs.h>
#include <linux/sock_diag.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <sstream>
#include <string>

#include "pkg/net/address.h"

namespace kdb::net {
namespace {

using SocketEnd = asio::ip::tcp::endpoint;
using AddressWords = std::array<uint32_t, 4>;

absl::Status NoSuchSocket() {
  return absl::NotFoundError("the kernel does not list the caller's socket");
}

absl::Status PeerHasClosed() { return absl::CancelledError("the caller has closed its socket"); }

// A user namespace shows all users that it does not map as one, usually 65534. They can connect
// only if the network belongs to an outer namespace, which the kernel then refuses to return.
bool StandsForUnmappedUsers(uid_t user) {
  uid_t unmapped = 65534;
  std::ifstream("/proc/sys/kernel/overflowuid") >> unmapped;
  if (user != unmapped) return false;
  const int network = ::open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
  if (network < 0) return false;
  const int owner = ::ioctl(network, NS_GET_USERNS);
  const bool is_outer = owner < 0 && errno == EPERM;
  if (owner >= 0) ::close(owner);
  ::close(network);
  return is_outer;
}

// The kernel shows a closed socket without an inode, and as if it belonged to root.
absl::StatusOr<uid_t> OwnerOfSocket(uid_t user, uint64_t inode) {
  if (inode == 0) return PeerHasClosed();
  if (StandsForUnmappedUsers(user)) {
    return absl::FailedPreconditionError(fmt::format(
        "the caller shows as user {}, like everybody outside this user namespace", user));
  }
  return user;
}

// In the byte order of the network. An IPv4 address fills the first word.
AddressWords WordsOfAddress(const asio::ip::address& address) {
  AddressWords words{};
  if (address.is_v4()) {
    words[0] = htonl(address.to_v4().to_uint());
  } else {
    std::memcpy(words.data(), address.to_v6().to_bytes().data(), sizeof(words));
  }
  return words;
}

// See sock_diag(7). The kernel answers during the call of send.
absl::StatusOr<uid_t> AskSockDiag(const SocketEnd& source, const SocketEnd& target) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof(request);
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = source.address().is_v4() ? AF_INET : AF_INET6;
  request.body.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = request.body.id;
  id.idiag_sport = htons(source.port());
  id.idiag_dport = htons(target.port());
  std::memcpy(id.idiag_src, WordsOfAddress(source.address()).data(), sizeof(id.idiag_src));
  std::memcpy(id.idiag_dst, WordsOfAddress(target.address()).data(), sizeof(id.idiag_dst));
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  struct {
    nlmsghdr header;
    inet_diag_msg body;
  } reply{};
  const int fd = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
  if (fd < 0) return NoSuchSocket();
  const bool answered = ::send(fd, &request, sizeof(request), 0) > 0 &&
                        ::recv(fd, &reply, sizeof(reply), 0) == static_cast<ssize_t>(sizeof(reply));
  ::close(fd);
  // Without such a connection, the kernel may answer with a socket that listens at `source`.
  if (!answered || reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY ||
      reply.body.id.idiag_dport != id.idiag_dport) {
    return NoSuchSocket();
  }
  return OwnerOfSocket(reply.body.idiag_uid, reply.body.idiag_inode);
}

// An IPv6 socket that is connected to an IPv4 address appears as ::ffff:a.b.c.d.
bool IsInTableAs(const SocketEnd& end, const std::string& text) {
  const AddressWords words = WordsOfAddress(end.address());
  if (end.address().is_v6()) {
    return text == fmt::format("{:08X}{:08X}{:08X}{:08X}:{:04X}", words[0], words[1], words[2],
                               words[3], end.port());
  }
  const std::string plain = fmt::format("{:08X}:{:04X}", words[0], end.port());
  return text == plain || text == fmt::format("{:024X}{}", htonl(0xFFFF), plain);
}

}  // namespace

absl::StatusOr<uid_t> UserInSocketTable(std::istream& table, const SocketEnd& source,
                                        const SocketEnd& target) {
  for (std::string line; std::getline(table, line);) {
    std::istringstream columns(line);
    std::string local, remote, other;
    uid_t user = 0;
    uint64_t inode = 0;
    columns >> other >> local >> remote >> other >> other >> other >> other >> user >> other >>
        inode;
    if (columns && IsInTableAs(source, local) && IsInTableAs(target, remote)) {
      return OwnerOfSocket(user, inode);
    }
  }
  return NoSuchSocket();
}

absl::StatusOr<uid_t> PeerUser(int fd) {
  SocketEnd own, peer;
  auto own_size = static_cast<socklen_t>(own.capacity());
  auto peer_size = static_cast<socklen_t>(peer.capacity());
  if (::getsockname(fd, own.data(), &own_size) != 0 ||
      ::getpeername(fd, peer.data(), &peer_size) != 0) {
    return PeerHasClosed();
  }
  own = {Unmapped(own.address()), own.port()};
  peer = {Unmapped(peer.address()), peer.port()};
  absl::StatusOr<uid_t> user = AskSockDiag(peer, own);
  // The tables are slow to read, so they only serve where sock_diag does not even find this end.
  if (!absl::IsNotFound(user.status()) || AskSockDiag(own, peer).ok()) return user;
  for (const char* path : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    std::ifstream table(path);
    user = UserInSocketTable(table, peer, own);
    if (!absl::IsNotFound(user.status())) break;
  }
  return user;
}

}  // namespace kdb::net

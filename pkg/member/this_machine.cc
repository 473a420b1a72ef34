#include "pkg/member/this_machine.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "pkg/base/host_port.h"
#include "pkg/net/dns_client.h"

namespace kdb::member {
namespace {

// An IPv4 address is mapped to IPv6, so that all have one form.
in6_addr MappedIp(const in_addr& v4) {
  in6_addr ip{};
  ip.s6_addr[10] = ip.s6_addr[11] = 0xff;
  std::memcpy(&ip.s6_addr[12], &v4, sizeof(v4));
  return ip;
}

std::optional<in6_addr> IpInText(const std::string& text) {
  if (in_addr v4{}; ::inet_pton(AF_INET, text.c_str(), &v4) == 1) return MappedIp(v4);
  if (in6_addr v6{}; ::inet_pton(AF_INET6, text.c_str(), &v6) == 1) return v6;
  return std::nullopt;
}

std::optional<in6_addr> IpOfInterface(const sockaddr* address) {
  if (address == nullptr) return std::nullopt;
  if (address->sa_family == AF_INET) {
    return MappedIp(reinterpret_cast<const sockaddr_in*>(address)->sin_addr);
  }
  if (address->sa_family != AF_INET6) return std::nullopt;
  return reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
}

// Where a sandbox hides the interfaces, only loopback counts.
bool IsOwnIp(const std::string& text) {
  const std::optional<in6_addr> ip = IpInText(text);
  if (!ip) return false;
  if (text == "::1" || text.starts_with("127.")) return true;
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return false;
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> list(first, ::freeifaddrs);
  for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
    const std::optional<in6_addr> own = IpOfInterface(entry->ifa_addr);
    if (own && std::ranges::equal(own->s6_addr, ip->s6_addr)) return true;
  }
  return false;
}

// systemd resolves the host name to this machine, also without a line in /etc/hosts.
bool IsOwnHostName(const std::string& host) {
  std::array<char, 256> own{};
  return ::gethostname(own.data(), own.size() - 1) == 0 && absl::EqualsIgnoreCase(host, own.data());
}

}  // namespace

bool HasHostName(const std::string& address) {
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  return where.ok() && !IsLoopback(address) && !IpInText(where->host);
}

bool LeadsToThisMachine(const std::string& address) {
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  if (!where.ok()) return false;
  if (!HasHostName(address)) return IsLoopback(address) || IsOwnIp(where->host);
  return IsOwnHostName(where->host) ||
         std::ranges::any_of(net::IpsInHostsFile(where->host), IsOwnIp);
}

bool IsOnAnotherMachine(std::string_view peer) {
  // Some versions of gRPC escape the brackets.
  const std::string address = absl::StrReplaceAll(
      std::string(peer), {{"ipv4:", ""}, {"ipv6:", ""}, {"%5B", "["}, {"%5D", "]"}});
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  return where.ok() && IpInText(where->host) && !IsOwnIp(where->host);
}

}  // namespace kdb::member

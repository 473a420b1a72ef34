#include "pkg/net/name_relay.h"

#include <sys/socket.h>

#include <asio/post.hpp>
#include <string_view>

#include "pkg/net/resolver.h"

namespace kdb::net {
namespace {

// Marks a host that ended in a dot already.
constexpr std::string_view kAbsoluteLabel = "kdb-absolute";
constexpr size_t kDnsHeaderBytes = 12;
constexpr size_t kMaxDnsPacketBytes = 512;
constexpr size_t kMaxLabelBytes = 63;
constexpr std::string_view kOneQuestion("\0\1\0\0\0\0", 6);  // and no answer or authority
constexpr std::string_view kTypeAndClassV4("\0\x01\0\1", 4);
constexpr std::string_view kTypeAndClassV6("\0\x1c\0\1", 4);
constexpr char kServerFailureCode = 2;
constexpr char kNameErrorCode = 3;

std::string BytesOfAddress(const asio::ip::address& address) {
  const auto text = [](const auto& bytes) { return std::string(bytes.begin(), bytes.end()); };
  return address.is_v4() ? text(address.to_v4().to_bytes()) : text(address.to_v6().to_bytes());
}

}  // namespace

std::string RelayedName(const std::string& host) {
  return host + std::string(host.ends_with('.') ? kAbsoluteLabel : "") + ".";
}

std::string HostOfRelayed(std::string name) {
  if (name.ends_with('.')) name.pop_back();
  if (name.ends_with("." + std::string(kAbsoluteLabel))) {
    name.resize(name.size() - kAbsoluteLabel.size());
  }
  return name;
}

std::optional<RelayedQuery> RelayedQuery::Parse(const std::string& packet) {
  // The top five bits of the flags are 0 in a standard query.
  if (packet.size() <= kDnsHeaderBytes || (packet[2] & 0xf8) != 0 ||
      packet.compare(4, kOneQuestion.size(), kOneQuestion) != 0) {
    return std::nullopt;
  }
  std::string name;
  size_t at = kDnsHeaderBytes;
  while (const size_t length = static_cast<uint8_t>(packet[at++])) {
    if (length > kMaxLabelBytes || at + length >= packet.size()) return std::nullopt;
    name += packet.substr(at, length) + ".";
    at += length;
  }
  const std::string kind = packet.substr(at, kTypeAndClassV4.size());
  if (name.empty() || (kind != kTypeAndClassV4 && kind != kTypeAndClassV6)) return std::nullopt;
  RelayedQuery query;
  query.head_ = packet.substr(0, at + kind.size());
  query.host_ = HostOfRelayed(name);
  query.v4_ = kind == kTypeAndClassV4;
  return query;
}

std::string RelayedQuery::Reply(const absl::StatusOr<IpAddresses>& found) const {
  std::string reply = head_;
  reply[2] = '\x81';          // a reply; recursion was desired
  reply[3] = '\x80';          // and is available
  reply[10] = reply[11] = 0;  // no additional records
  if (!found.ok()) {
    const char code = Resolver::IsNoSuchName(found.status()) ? kNameErrorCode : kServerFailureCode;
    reply[3] = static_cast<char>(reply[3] | code);
    return reply;
  }
  for (const asio::ip::address& address : *found) {
    if (address.is_v4() != v4_) continue;
    const std::string bytes = BytesOfAddress(address);
    std::string record = "\xc0\x0c";  // points to the question's name
    record += v4_ ? kTypeAndClassV4 : kTypeAndClassV6;
    record.append(5, '\0');  // a TTL of 0, and the high byte of the length
    record += static_cast<char>(bytes.size()) + bytes;
    if (reply.size() + record.size() > kMaxDnsPacketBytes) break;
    reply += record;
    ++reply[7];  // the number of answers
  }
  return reply;
}

std::unique_ptr<NameRelay> NameRelay::Open(asio::io_context& io, NameClient& names) {
  std::unique_ptr<NameRelay> relay(new NameRelay(io, names));
  asio::ip::udp::socket& socket = relay->socket_;
  const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return nullptr;
  asio::error_code error;
  socket.assign(asio::ip::udp::v4(), fd, error);
  if (error) ::close(fd);
  if (!error) socket.non_blocking(true, error);
  if (!error) socket.bind({asio::ip::address_v4::loopback(), 0}, error);
  if (!error) relay->port_ = socket.local_endpoint(error).port();
  if (error) return nullptr;
  // A call to all servers of a large cluster sends hundreds of queries at once.
  socket.set_option(asio::socket_base::receive_buffer_size(1 << 20), error);
  asio::post(io, [self = relay.get()] { self->Receive(); });
  return relay;
}

void NameRelay::Receive() {
  packet_.resize(kMaxDnsPacketBytes);
  socket_.async_receive_from(
      asio::buffer(packet_), from_, [this](const asio::error_code& error, size_t size) {
        if (error == asio::error::operation_aborted) return;
        packet_.resize(size);
        const std::optional<RelayedQuery> query = RelayedQuery::Parse(packet_);
        if (query.has_value() && waiting_ < kMaxWaiting) Answer(*query);
        Receive();
      });
}

void NameRelay::Answer(const RelayedQuery& query) {
  ++waiting_;
  names_.LookUp(query.host(), [this, query, to = from_](const absl::StatusOr<IpAddresses>& found) {
    --waiting_;
    const std::string reply = query.Reply(found);
    asio::error_code lost;  // the asker repeats its query
    socket_.send_to(asio::buffer(reply), to, 0, lost);
  });
}

}  // namespace kdb::net

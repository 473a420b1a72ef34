#include "pkg/net/name_servers.h"

// The successors of ares_query and its parsers are not in c-ares 1.18.
#define CARES_NO_DEPRECATED
#include <ares.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <utility>

namespace kdb::net {
namespace {

constexpr int kFirstTryMs = 500;  // each later try gets twice as long
constexpr int kInternetClass = 1;
constexpr int kRecordA = 1;
constexpr int kRecordAaaa = 28;

asio::ip::address ToAddress(const sockaddr& from) {
  if (from.sa_family == AF_INET) {
    sockaddr_in v4{};
    std::memcpy(&v4, &from, sizeof(v4));
    return asio::ip::address_v4(ntohl(v4.sin_addr.s_addr));
  }
  sockaddr_in6 v6{};
  std::memcpy(&v6, &from, sizeof(v6));
  asio::ip::address_v6::bytes_type bytes;
  std::memcpy(bytes.data(), &v6.sin6_addr, bytes.size());
  return asio::ip::address_v6(bytes, v6.sin6_scope_id);
}

template <typename Address>
Address AddressFromBytes(const char* from) {
  typename Address::bytes_type bytes;
  std::memcpy(bytes.data(), from, bytes.size());
  return Address(bytes);
}

// Returns a status of c-ares.
int ParseReply(IpFamily family, const unsigned char* reply, int size, IpAddresses* found) {
  const bool v4 = family == IpFamily::kV4;
  hostent* host = nullptr;
  const int status = v4 ? ares_parse_a_reply(reply, size, &host, nullptr, nullptr)
                        : ares_parse_aaaa_reply(reply, size, &host, nullptr, nullptr);
  if (status != ARES_SUCCESS) return status;
  for (char** at = host->h_addr_list; *at != nullptr; ++at) {
    if (v4) {
      found->emplace_back(AddressFromBytes<asio::ip::address_v4>(*at));
    } else {
      found->emplace_back(AddressFromBytes<asio::ip::address_v6>(*at));
    }
  }
  ares_free_hostent(host);
  return ARES_SUCCESS;
}

// One question, with a channel of its own: so it reads /etc/resolv.conf as it is now.
class Query : public std::enable_shared_from_this<Query> {
 public:
  Query(asio::io_context& io, IpFamily family, NameClient::Done done)
      : io_(io), family_(family), done_(std::move(done)), retry_(io) {}
  ~Query() {
    if (channel_ != nullptr) ares_destroy(channel_);  // calls OnAnswer and OnSocket
  }
  Query(const Query&) = delete;
  Query& operator=(const Query&) = delete;

  void Start(const std::string& name, const std::string& servers) {
    ares_options options{};
    options.timeout = kFirstTryMs;
    options.tries = NameServers::kTries;
    options.sock_state_cb = [](void* self, ares_socket_t socket, int read, int write) {
      static_cast<Query*>(self)->OnSocket(socket, read != 0, write != 0);
    };
    options.sock_state_cb_data = this;
    const int set = ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_SOCK_STATE_CB;
    int status = ares_init_options(&channel_, &options, set);
    if (status == ARES_SUCCESS && !servers.empty()) {
      status = ares_set_servers_ports_csv(channel_, servers.c_str());
    }
    if (status == ARES_SUCCESS) {
      Ask(name);
    } else {
      status_ = status;
    }
    asio::post(io_, [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->Settle();
    });
  }

 private:
  // A socket of the channel's.
  struct Socket {
    // The channel sets `wanted`, and `awaited` is true while asio waits for the event.
    struct Event {
      asio::posix::stream_descriptor::wait_type type;
      bool wanted = false;
      bool awaited = false;
    };
    Socket(asio::io_context& io, ares_socket_t fd) : descriptor(io, fd) {}
    asio::posix::stream_descriptor descriptor;
    Event read{asio::posix::stream_descriptor::wait_read};
    Event write{asio::posix::stream_descriptor::wait_write};
  };

  void Ask(const std::string& name) {
    auto on_answer = [](void* self, int status, int /*timeouts*/, unsigned char* reply, int size) {
      static_cast<Query*>(self)->OnAnswer(status, reply, size);
    };
    const int type = family_ == IpFamily::kV4 ? kRecordA : kRecordAaaa;
    ares_query(channel_, name.c_str(), kInternetClass, type, on_answer, this);
  }

  // c-ares calls this, so it must not destroy the channel.
  void OnAnswer(int status, const unsigned char* reply, int size) {
    status_ = status == ARES_SUCCESS ? ParseReply(family_, reply, size, &found_) : status;
  }

  void Tell(int status) {
    if (done_ == nullptr) return;
    NameClient::Done done = std::exchange(done_, nullptr);
    if (status == ARES_SUCCESS || status == ARES_ENODATA) return done(std::move(found_));
    done(status == ARES_ENOTFOUND ? absl::NotFoundError(ares_strerror(status))
                                  : absl::UnavailableError(ares_strerror(status)));
  }

  // c-ares calls this too. If it wants neither event, it is about to close the socket.
  void OnSocket(ares_socket_t fd, bool read, bool write) {
    std::shared_ptr<Socket>& socket = sockets_[fd];
    if (!read && !write) {
      if (socket != nullptr) socket->descriptor.release();
      sockets_.erase(fd);
      return;
    }
    if (socket == nullptr) socket = std::make_shared<Socket>(io_, fd);
    socket->read.wanted = read;
    socket->write.wanted = write;
    Await(socket);
  }

  void Await(const std::shared_ptr<Socket>& socket) {
    for (Socket::Event* event : {&socket->read, &socket->write}) {
      if (!event->wanted || std::exchange(event->awaited, true)) continue;
      socket->descriptor.async_wait(
          event->type,
          [weak = weak_from_this(), of = std::weak_ptr(socket), event](const auto& error) {
            auto self = weak.lock();
            if (!error && self != nullptr && !of.expired()) self->OnReady(of, *event);
          });
    }
  }

  // The channel may close the socket meanwhile.
  void OnReady(const std::weak_ptr<Socket>& of, Socket::Event& event) {
    event.awaited = false;
    const ares_socket_t fd = of.lock()->descriptor.native_handle();
    const bool reads = event.type == asio::posix::stream_descriptor::wait_read;
    ares_process_fd(channel_, reads ? fd : ARES_SOCKET_BAD, reads ? ARES_SOCKET_BAD : fd);
    if (std::shared_ptr<Socket> socket = of.lock()) Await(socket);
    Settle();
  }

  // Runs after each call into c-ares: reports the result, or sets the timer for the next try.
  void Settle() {
    if (status_.has_value()) return Tell(*status_);
    timeval next{};
    if (ares_timeout(channel_, nullptr, &next) == nullptr) return;
    retry_.expires_after(std::chrono::seconds(next.tv_sec) +
                         std::chrono::microseconds(next.tv_usec));
    retry_.async_wait([weak = weak_from_this()](const asio::error_code& stopped) {
      auto self = weak.lock();
      if (stopped || self == nullptr) return;
      ares_process_fd(self->channel_, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
      self->Settle();
    });
  }

  asio::io_context& io_;
  const IpFamily family_;
  NameClient::Done done_;
  ares_channel channel_ = nullptr;
  // Handlers hold their socket weakly, because a new socket may get the number of a closed one.
  std::map<ares_socket_t, std::shared_ptr<Socket>> sockets_;
  asio::steady_timer retry_;
  std::optional<int> status_;  // of c-ares, once the question has ended
  IpAddresses found_;
};

class SystemNameServers final : public NameServers {
 public:
  SystemNameServers(asio::io_context& io, std::string servers)
      : io_(io), servers_(std::move(servers)) {
    static const int kInitialized = ares_library_init(ARES_LIB_INIT_ALL);
    static_cast<void>(kInitialized);  // nothing to do on Linux
  }

  IpAddresses InHostsFile(const std::string& host) override {
    char only_file[] = "f";
    ares_options options{};
    options.lookups = only_file;
    ares_channel channel = nullptr;
    if (ares_init_options(&channel, &options, ARES_OPT_LOOKUPS) != ARES_SUCCESS) return {};
    ares_addrinfo_hints hints{};
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = ARES_AI_NOSORT;
    auto collect = [](void* to, int /*status*/, int /*timeouts*/, ares_addrinfo* found) {
      if (found == nullptr) return;
      for (const ares_addrinfo_node* node = found->nodes; node != nullptr; node = node->ai_next) {
        static_cast<IpAddresses*>(to)->push_back(ToAddress(*node->ai_addr));
      }
      ares_freeaddrinfo(found);
    };
    IpAddresses addresses;
    ares_getaddrinfo(channel, host.c_str(), /*service=*/nullptr, &hints, collect, &addresses);
    ares_destroy(channel);
    return addresses;
  }

  // Newer releases of c-ares do not reveal the list that they have read.
  SearchList ReadSearchList() override {
    std::ostringstream file;
    file << std::ifstream("/etc/resolv.conf").rdbuf();
    std::string text = file.str();
    for (const auto& [variable, line] :
         {std::pair("LOCALDOMAIN", "\nsearch "), std::pair("RES_OPTIONS", "\noptions ")}) {
      const char* value = std::getenv(variable);  // NOLINT(concurrency-mt-unsafe)
      if (value != nullptr) text.append(line).append(value);
    }
    char own_host[256] = {};
    ::gethostname(own_host, sizeof(own_host) - 1);
    return SearchList::Parse(text, own_host);
  }

  Question Ask(const std::string& name, IpFamily family, NameClient::Done done) override {
    // Shared with operations under way, for the time of their handlers.
    auto query = std::make_shared<Query>(io_, family, std::move(done));
    query->Start(name, servers_);
    return query;
  }

 private:
  asio::io_context& io_;
  const std::string servers_;
};

}  // namespace

std::unique_ptr<NameServers> NewNameServers(asio::io_context& io, std::string servers) {
  return std::make_unique<SystemNameServers>(io, std::move(servers));
}

}  // namespace kdb::net

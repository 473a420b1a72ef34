#include "pkg/net/dns_client.h"

#include <pthread.h>

#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#include <csignal>
#include <map>
#include <thread>
#include <utility>

#include "pkg/base/mutex.h"
#include "pkg/net/asio_executor.h"
#include "pkg/net/move_counter.h"
#include "pkg/net/name_client.h"
#include "pkg/net/name_relay.h"
#include "pkg/net/resolver.h"

namespace kdb::net {
namespace {

// A resolver on the loop that runs `io`.
class LoopResolver final : public NameClient {
 public:
  LoopResolver(asio::io_context& io, std::string servers)
      : executor_(io), resolver_(NewNameServers(io, std::move(servers)), executor_, clock_) {}

  void LookUp(const std::string& host, Done done) override {
    resolver_.LookUp(host, std::move(done));
  }

 private:
  const SystemClock clock_;
  AsioExecutor executor_;
  Resolver resolver_;
};

// Thread-safe. It starts with the first look-up. It is never destroyed, because gRPC's threads may
// use it until the process ends.
class ProcessResolver {
 public:
  static ProcessResolver& Get() {
    static auto* const kResolver = new ProcessResolver;
    return *kResolver;
  }

  // `done` is called on the resolver's thread.
  void LookUp(const std::string& host, NameClient::Done done) {
    asio::post(io_, [this, host, done = std::move(done)]() mutable {
      resolver_.LookUp(host, std::move(done));
    });
  }

  uint64_t MovesOf(const std::string& host) const { return resolver_.MovesOf(host); }

  std::optional<uint16_t> RelayPort() {
    MutexLock lock(mu_);
    if (relay_ == nullptr) relay_ = NameRelay::Open(io_, resolver_);
    return relay_ == nullptr ? std::nullopt : std::optional(relay_->port());
  }

 private:
  ProcessResolver() {
    // The thread inherits the mask. It must not take signals that the program waits for.
    sigset_t all, before;
    sigfillset(&all);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) sigdelset(&all, fault);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "names");
      const auto work = asio::make_work_guard(io_);
      io_.run();
    });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  asio::io_context io_;
  MoveCounter resolver_{std::make_unique<LoopResolver>(io_, "")};
  Mutex mu_;
  std::unique_ptr<NameRelay> relay_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

// Brings the answers of the process's resolver to one loop.
class SharingClient final : public NameClient {
 public:
  explicit SharingClient(asio::io_context& io) : io_(io) {}
  ~SharingClient() override {
    MutexLock lock(door_->mu);
    door_->client = nullptr;
  }

  void LookUp(const std::string& host, Done done) override {
    waiting_[++last_id_] = std::move(done);
    ProcessResolver::Get().LookUp(
        host, [door = door_, id = last_id_](absl::StatusOr<IpAddresses> found) {
          MutexLock lock(door->mu);
          if (door->client == nullptr) return;
          asio::post(door->client->io_, [door, id, found = std::move(found)] {
            if (SharingClient* client = door->Client()) client->Tell(id, found);
          });
        });
  }

 private:
  // Shared with answers under way, which may outlive the client and its loop.
  struct Door {
    explicit Door(SharingClient* client) : client(client) {}
    SharingClient* Client() {
      MutexLock lock(mu);
      return client;
    }
    Mutex mu;
    SharingClient* client ABSL_GUARDED_BY(mu);
  };

  void Tell(uint64_t id, const absl::StatusOr<IpAddresses>& found) {
    waiting_.extract(id).mapped()(found);  // may destroy this
  }

  asio::io_context& io_;
  const std::shared_ptr<Door> door_ = std::make_shared<Door>(this);
  std::map<uint64_t, Done> waiting_;
  uint64_t last_id_ = 0;
};

}  // namespace

std::unique_ptr<NameClient> NewDnsClient(asio::io_context& io, std::string servers) {
  if (servers.empty()) return std::make_unique<SharingClient>(io);
  return std::make_unique<LoopResolver>(io, std::move(servers));
}

std::vector<std::string> IpsInHostsFile(const std::string& host) {
  asio::io_context unused;
  const IpAddresses listed = NewNameServers(unused, "")->InHostsFile(host);
  std::vector<std::string> ips;
  ips.reserve(listed.size());
  for (const asio::ip::address& ip : listed) ips.push_back(ip.to_string());
  return ips;
}

void RefreshName(const std::string& host) {
  ProcessResolver::Get().LookUp(host, [](const absl::StatusOr<IpAddresses>&) {});
}

uint64_t MovesOf(const std::string& host) { return ProcessResolver::Get().MovesOf(host); }

std::optional<uint16_t> NameRelayPort() { return ProcessResolver::Get().RelayPort(); }

}  // namespace kdb::net

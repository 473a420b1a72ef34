// gRPC channels to many servers, kept from one call to the next.
#pragma once

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "pkg/base/mutex.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/credentials.h"
#include "pkg/rpc/name_watch.h"

namespace kdb::rpc {

// Thread-safe. `Service` is a generated one, as metapb::Meta.
template <typename Service>
class Connections {
 public:
  struct Connection {
    const std::string address;
    const std::shared_ptr<grpc::Channel> channel;
    const std::unique_ptr<typename Service::Stub> stub;
    const std::chrono::steady_clock::time_point made;
    const std::shared_ptr<const tls::Context> context;  // null: plain
  };

  // At most `limit` are kept. One that fails to connect for `renew_after` is made anew: gRPC would
  // look a name up ever more rarely, in the end every two minutes.
  // So is one whose certificates have been replaced, or whose name has moved to another address.
  Connections(std::string purpose, size_t limit, tls::Policy tls = {},
              std::chrono::milliseconds renew_after = std::chrono::seconds(1))
      : purpose_(std::move(purpose)),
        limit_(limit),
        tls_(std::move(tls)),
        renew_after_(renew_after) {}

  // Shared: a call goes on with it when it is gone from here.
  std::shared_ptr<const Connection> To(const std::string& address) {
    const auto now = std::chrono::steady_clock::now();
    const auto context = DialingContext(tls_);
    MutexLock lock(mu_);
    auto it = connections_.find(address);
    if (it != connections_.end() && it->second.connection->context == context &&
        Serves(it->second, now)) {
      return it->second.connection;
    }
    if (it == connections_.end() && connections_.size() >= limit_) connections_.clear();
    const std::shared_ptr<grpc::Channel> channel = NewChannel(address, purpose_, tls_);
    std::shared_ptr<const Connection> connection(
        new Connection{address, channel, Service::NewStub(channel), now, context});
    connections_.insert_or_assign(address, Kept{connection, NameWatch(address, now)});
    return connection;
  }

  // The next call makes a new connection: at once, and whatever was at the address before.
  void Forget(const std::string& address) {
    MutexLock lock(mu_);
    connections_.erase(address);
  }

  // The server has refused a call, and may be a stranger. Unlike Forget, this keeps the channel
  // until the name has another address, so it does no harm while name servers are down.
  void Doubt(const std::string& address) {
    MutexLock lock(mu_);
    const auto it = connections_.find(address);
    if (it != connections_.end()) it->second.name.Doubt(std::chrono::steady_clock::now());
  }

 private:
  struct Kept {
    std::shared_ptr<const Connection> connection;
    NameWatch name;
  };

  bool Serves(Kept& kept, std::chrono::steady_clock::time_point now) const {
    if (now - kept.connection->made < renew_after_) return true;
    const auto state = kept.connection->channel->GetState(/*try_to_connect=*/false);
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE) return false;
    if (state != GRPC_CHANNEL_READY) kept.name.Doubt(now);
    return state == GRPC_CHANNEL_CONNECTING || !kept.name.HasMoved(now);
  }

  const std::string purpose_;
  const size_t limit_;
  const tls::Policy tls_;
  const std::chrono::milliseconds renew_after_;
  Mutex mu_;
  std::map<std::string, Kept> connections_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::rpc

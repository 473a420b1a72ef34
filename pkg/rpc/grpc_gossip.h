// Runs rpc::Gossip over gRPC, on a thread of its own.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/rpc/gossip.h"
#include "pkg/tls/policy.h"

namespace kdb::rpc {

// Thread-safe.
class GrpcGossip {
 public:
  GrpcGossip(GossipHost host, const tls::Policy& tls, obs::Logger logger);
  // The gRPC server of service() is gone by then.
  ~GrpcGossip();

  // As Gossip::Start.
  void Start(Task surveyed = [] {}) { gossip_.Start(std::move(surveyed)); }
  // Ends the own calls. The host gets no more news, but service() still asks for its knowledge.
  // Safe to repeat.
  void Stop();
  grpc::Service& service();

 private:
  class Calls;
  class Service;

  const SystemClock clock_{};
  const std::unique_ptr<Executor> thread_ = NewThreadExecutor("gossip");
  const std::unique_ptr<Calls> calls_;
  Gossip gossip_;
  const std::unique_ptr<Service> service_;
};

}  // namespace kdb::rpc

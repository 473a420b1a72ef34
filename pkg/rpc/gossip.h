// Compares what this process knows of recoveries and rescues with what the servers around it know
// (README.md). It has no gRPC in it: grpc_gossip.h and the simulation run the same.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"
#include "proto/catalog.pb.h"
#include "proto/gossip.pb.h"

namespace kdb::rpc {

// What a process knows at one moment.
struct Knowledge {
  // Null, or without a cluster id: the process takes no part yet. It may be shared with its source.
  std::shared_ptr<const catalog::Catalog> catalog = {};
  std::vector<std::string> meta_seeds = {};
  std::vector<std::string> kv_seeds = {};
  std::string uuid = {};  // of a server's directory; empty: a client, which tells nobody
  // Only members of shard groups set these.
  uint64_t gid = 0;
  std::vector<catalog::Member> peers = {};  // as the member's own log has them
  bool fenced = false;
};

// The process that gossips. The functions must not block for long.
struct GossipHost {
  std::function<Knowledge()> knowledge;  // from any thread
  // Gets a catalog of this cluster with a recovery or a rescue that its own lacks.
  std::function<void(const catalog::Catalog&)> on_catalog;
  // One of `peers` is fenced, and this member is not.
  std::function<void()> on_fenced_peer = [] {};
  // The caller `peer`, as gRPC names it, has reached this process at `address`. From any thread.
  std::function<void(std::string_view address, std::string_view peer)> on_dialled = [](auto...) {};
};

// The calls of proto/gossip.proto. They start on the gossip's executor, and return at once.
class GossipCalls {
 public:
  using Done = std::function<void(const absl::StatusOr<gossippb::View>&)>;

  virtual ~GossipCalls() = default;
  // `done` runs later on that executor, within a few seconds.
  virtual void Ask(const std::string& address, const gossippb::View& own, Done done) = 0;
  virtual void Tell(const std::string& address, const gossippb::View& own) = 0;
};

// Thread-safe.
class Gossip {
 public:
  static constexpr std::chrono::seconds kRoundEvery{1};  // a silent server is asked this often
  static constexpr std::chrono::seconds kAskAgainAfter{10};
  // Other groups have too many servers to ask all. A round draws one, or this many at the start
  // and after news.
  static constexpr size_t kFirstDraw = 16;

  // The references outlive it.
  Gossip(GossipHost host, GossipCalls& calls, Executor& executor, const Clock& clock, Random random,
         obs::Logger logger);

  // Call it once. `surveyed` runs when all calls of the first round have ended.
  void Start(Task surveyed = [] {});
  // Waits for the task that is running. No later one starts.
  void Stop() { tasks_.Close(); }

  // Serves Ask.
  gossippb::View Answer(const gossippb::View& caller) const;
  // Serves Tell, and returns at once. Before Start it does nothing: the caller repeats the call.
  void Hear(gossippb::View caller);

 private:
  struct Contact {
    Clock::Duration due{0};
    bool asking = false;
  };

  void RoundAndRepeat();
  void Round();
  // Returns the servers to ask now, and forgets those that are no longer listed anywhere.
  std::vector<std::string> Choose(const Knowledge& own, size_t draws);
  void OnAnswer(const std::string& address, const absl::StatusOr<gossippb::View>& answer);
  void Learn(const Knowledge& own, const gossippb::View& other, const std::string& from);

  const GossipHost host_;
  GossipCalls& calls_;
  const Clock& clock_;
  const obs::Logger logger_;

  // Of the executor.
  Random random_;
  bool started_ = false;
  Task surveyed_;
  std::string spread_;                       // the own view of the last round, serialized
  std::map<std::string, Contact> contacts_;  // by address
  size_t asking_ = 0;

  GatedExecutor tasks_;  // last: its tasks use all of the above
};

}  // namespace kdb::rpc

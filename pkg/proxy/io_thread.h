// One I/O thread: an event loop, a router with its links to the shards, and the connections that it
// serves.
#pragma once

#include <asio/buffer.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/blocking/waiters.h"
#include "pkg/net/asio_executor.h"
#include "pkg/net/dialer.h"
#include "pkg/obs/limited_log.h"
#include "pkg/obs/log.h"
#include "pkg/proxy/auth/protected_mode.h"
#include "pkg/proxy/client_gate.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/proxy/connection.h"
#include "pkg/proxy/cross_slot_reporter.h"
#include "pkg/proxy/diagnostics/monitors.h"
#include "pkg/proxy/hang_ups.h"
#include "pkg/proxy/keepers.h"
#include "pkg/proxy/push/subscriber_index.h"
#include "pkg/proxy/push/tracker.h"
#include "pkg/proxy/shard_watch.h"
#include "pkg/proxy/thread_packing.h"
#include "pkg/routing/frame_shard_link.h"
#include "pkg/routing/router.h"
#include "pkg/tls/policy.h"

namespace kdb::rounds {
class Coordinator;
}  // namespace kdb::rounds

namespace kdb::proxy {

struct IoThreadOptions {
  int index = 0;
  int threads = 1;         // of the proxy
  std::string proxy_name;  // for the shards' logs
  routing::RouterOptions router;
  ConnectionLimits connection;
  std::chrono::milliseconds last_command{0};  // as in ProxyOptions
  tls::Policy tls = {};                       // for the shards
};

class IoThread;
class Redirects;

// What all threads of a proxy share. Outlives them.
struct IoShared {
  ProxyContext context;
  ProxyInfo& info;
  ConnectionMetrics& metrics;
  obs::Registry& registry;
  obs::Logger logger;
  pubsub::Uplink& pubsub;
  SubscriberMetrics& subscribers;
  ThreadPacking& packing;
  Redirects& redirects;
  net::Intake input;     // requests of all clients
  net::Intake arriving;  // large replies of all shard groups
  routing::ReplyRoom reply_room;
  const tls::Policy client_tls;
  ProtectedMode protected_mode;
  obs::LimitedLog refusals{logger};
  std::vector<IoThread*> threads{};      // before the first starts
  std::atomic<int64_t> output_bytes{0};  // unread replies of all clients
  std::atomic<uint64_t> hung_up{
      0};  // connections that stay only for the commands of clients that left
  // Blocking commands that may still take an element, or have to put one back.
  std::atomic<size_t> blocking_requests{0};
  ShardWatch shards{logger};
  CrossSlotTotals cross_slots{};
  MonitorHub monitors{};

  // For who waits until every thread is drained.
  Mutex drain_mu{};
  CondVar drain_cv{};
};

class IoThread {
 public:
  IoThread(const IoThreadOptions& options, IoShared& shared, uint64_t seed);
  ~IoThread();
  IoThread(const IoThread&) = delete;
  IoThread& operator=(const IoThread&) = delete;

  // Before Start. `wanted` is called on this thread when the catalog seems to be old.
  void SetCatalogWanted(absl::AnyInvocable<void()> wanted) {
    router_->SetCatalogWanted(std::move(wanted));
  }
  // Before Start. As FrameShardLinkFactory::NameProxy.
  void NameProxy(const std::string& proxy, const std::string& address) {
    links_.NameProxy(proxy, address);
  }
  void Start();
  // Ends the loop and drops whatever is in flight. From the thread that called Start. Idempotent.
  void Stop();

  // --- From any thread.

  asio::io_context& io() { return io_; }
  Executor& executor() { return executor_; }
  void Adopt(asio::ip::tcp::socket socket, uint64_t client_id);
  // As ClientGate::Refuse.
  void Refuse(asio::ip::tcp::socket socket, std::string_view reply);
  // Closes connections whose clients have hung up, oldest first, until max-clients has room.
  void MakeRoomForClient();
  void SetCatalog(std::shared_ptr<const shard::SlotTable> table);
  // Of the catalog that its router has taken; 0: none yet.
  uint64_t catalog_version() const { return catalog_version_.load(); }
  // No client moves from here to another thread once `done` is called, on this thread.
  void KeepClients(Task done);
  // After KeepClients of all threads. Lets clients send one more command, finishes what is in
  // flight, then closes. drained() tells when. Open transactions get `grace` to finish, and so do
  // blocking commands whose timeout ends by then.
  void Drain(std::chrono::milliseconds grace);
  bool drained() const { return drained_.load(); }
  // When the loop last came round, which it does at least every 250 ms; monotonic.
  Clock::Duration last_tick() const { return last_tick_.load(std::memory_order_relaxed); }

  // Runs `task` on the first thread, which has the blocked clients of the whole proxy.
  void WithWaiters(absl::AnyInvocable<void(blocking::Waiters&)> task);
  // Only the first thread has them.
  blocking::Waiters& waiters() { return *waiters_; }

  // --- On this thread only, or before Start.

  // It is not drained until released as often: there are others that serve clients on it.
  void Hold() { ++holds_; }
  void Release();

  // As in ShardWatch.
  bool cut_off() const { return shared_.shards.cut_off(); }
  // Returns what RefusalOf says of this thread's catalog.
  std::string_view refusal() const { return refusal_; }
  ClientGate& gate() { return gate_; }
  ProtectedMode& protected_mode() { return shared_.protected_mode; }
  routing::Router& router() { return *router_; }
  SubscriberIndex& subscribers() { return subscribers_; }
  Tracker& tracker() { return tracker_; }
  Redirects& redirects() { return shared_.redirects; }
  Monitors& monitors() { return monitors_; }
  const Clock& clock() const { return shared_.context.clock; }
  const ConnectionLimits& limits() const { return options_.connection; }
  std::atomic<size_t>& blocking_requests() { return shared_.blocking_requests; }
  const ProxyContext& context() const { return shared_.context; }
  net::Intake& input() { return shared_.input; }
  routing::ReplyRoom& reply_room() { return shared_.reply_room; }
  CommandStats& stats() { return stats_; }
  asio::mutable_buffer scratch() { return asio::buffer(scratch_); }
  // All clients together have too many unread replies, and those here no less than the average
  // thread's: so some thread acts, and none because of another's clients.
  bool output_over_total() const;
  bool keeps_clients() const { return keeps_clients_; }
  // While that is so, closes those here that have most.
  void CutOffLargest();
  // Has every thread publish its counts, and then calls `done` on this one.
  void CollectCounts(absl::AnyInvocable<void()> done);
  // Its Turn comes at the end of this turn of the loop.
  void MarkDirty(Connection& connection);
  // The connection is in line, and so is not read.
  void WatchForHangUp(Connection& connection);
  void NoteHangUp(Connection& connection);
  // Its Turn comes when the pause no longer has this scope.
  void NotePaused(Connection& connection, PauseScope scope);
  // Visits the client with this id, or all if it is 0. Returns how often `visit` returned true.
  size_t VisitClients(uint64_t id, const std::function<bool(Connection&)>& visit);
  void Remove(Connection& connection, CloseReason reason);
  // Its client belongs to another thread: true when it has moved there, or reads nothing until it
  // can.
  bool Moves(Connection& connection);

 private:
  void Run();
  void Admit(net::Socket socket, uint64_t client_id);
  Connection& Add(net::Socket socket, ClientInfo info);
  void Drop(Connection& connection);
  void SetRefusal(std::string_view refusal);
  void NoteLoad();
  void DrainSilent(std::chrono::milliseconds silence);
  void TurnDirty();
  void CheckHangUps();
  void ResumeBlocked();
  void WatchPause();
  void Tick();
  void WatchMemory();
  void PublishCounts();
  void HoldLinks();
  void CheckDrained();
  // Whether the clients of any thread may still need this thread's waiters.
  bool WaitersAreNeeded() const;

  const IoThreadOptions options_;
  IoShared& shared_;
  asio::io_context io_;
  net::AsioExecutor executor_;
  net::Dialer dialer_;
  routing::FrameShardLinkFactory links_;
  CommandStats stats_;
  std::vector<char> scratch_;
  std::unique_ptr<routing::Router> router_;
  std::unique_ptr<rounds::Coordinator> coordinator_;  // runs the ops that span groups
  ShardProbe shard_probe_;
  std::optional<Keepers> keepers_;  // only the first thread has them
  blocking::RouterShards shards_;
  std::unique_ptr<blocking::Waiters> waiters_;
  SubscriberIndex subscribers_;
  Tracker tracker_;
  Monitors monitors_;
  ClientGate gate_{shared_, [this] { CheckDrained(); }};
  PauseScope paused_ = PauseScope::kNothing;  // the widest that a client here waits for

  // Shared with the asynchronous operations of each.
  std::unordered_map<uint64_t, std::shared_ptr<Connection>> connections_;
  std::vector<std::shared_ptr<Connection>> dirty_;
  std::vector<std::weak_ptr<Connection>> blocked_;
  HangUps hang_ups_;
  std::set<uint64_t> hung_up_;  // the ids of those in connections_
  bool turn_posted_ = false;
  int holds_ = 0;
  bool keeps_clients_ = false;
  std::string_view refusal_;
  bool draining_ = false;
  int64_t published_output_ = 0;
  Clock::Duration load_noted_at_{};
  std::chrono::nanoseconds cpu_noted_{0};
  std::atomic<bool> stopped_ = false;
  std::atomic<bool> drained_ = false;
  std::atomic<uint64_t> catalog_version_ = 0;
  std::atomic<Clock::Duration> last_tick_{};

  asio::executor_work_guard<asio::io_context::executor_type> work_;
  std::thread thread_;
};

}  // namespace kdb::proxy

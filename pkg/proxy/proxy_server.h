// A whole proxy: listeners, I/O threads, catalog watcher, KV API.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/periodic.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/proxy/acceptor.h"
#include "pkg/proxy/catalog_admin.h"
#include "pkg/proxy/client_exchange.h"
#include "pkg/proxy/client_list.h"
#include "pkg/proxy/cross_slot_reporter.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/kv_api/kv_api_server.h"
#include "pkg/proxy/push/redirects.h"
#include "pkg/pubsub/feed_thread.h"
#include "pkg/rpc/catalog_watcher.h"

namespace kdb::proxy {

struct ProxyOptions {
  std::vector<std::string> listen{"127.0.0.1:6379"};  // for Redis clients; port 0: any free one
  std::string kv_listen;                              // for the KV API; empty: not served
  uint64_t io_threads = 2;
  std::vector<std::string> meta_seeds;  // of these and the next at least one
  std::vector<std::string> kv_seeds;    // asked for their cached catalog while no meta answers
  std::string cluster_id;               // empty: that of the first catalog seen
  std::string name = "kdb-proxy";       // for the shards' logs
  std::string version = "0.0.0";        // for INFO
  std::string password_file;  // empty: no password. Every line is one; read again when it changes
  std::string extra_password_file;             // has more passwords, and may be missing
  bool protected_mode = true;                  // see auth/protected_mode.h
  std::vector<std::string> disabled_commands;  // from acl::ParseDisabledCommands
  std::string redis_mode = "standalone";       // or "cluster"
  std::string cluster_announce;  // host:port for clients of Redis Cluster; empty: the socket's own
  std::chrono::milliseconds deadline{10000};
  // In a drain a client's connection ends with its next reply, or after so long a silence.
  std::chrono::milliseconds last_command{1000};
  uint64_t max_clients = 10'000;
  uint64_t room_for_clients = UINT64_MAX;  // by the limit of open files
  uint64_t max_bulk_bytes = 16 << 20;
  uint64_t max_request_bytes = 32 << 20;
  uint64_t max_key_bytes = 1 << 20;  // of a key that a command may create
  bool strict_order = false;         // these three are as in routing::RouterOptions
  bool atomic_multi_key = true;
  bool ordered_deletes = true;
  uint64_t max_input_total_bytes = 1 << 30;   // requests of all clients; beyond, they wait
  uint64_t max_output_bytes = 256 << 20;      // unread replies of one client
  uint64_t max_output_total_bytes = 1 << 30;  // of all; beyond, who has most of them is cut off
  uint64_t max_queued_bytes = 64 << 20;       // commands without a reply, per I/O thread
  tls::Policy tls;                            // for meta and the shards
  tls::Policy client_tls;                     // for both ports
};

// Start, Drain and Stop from one thread; readiness from any.
class ProxyServer {
 public:
  // `clock` and `metrics` outlive the server.
  ProxyServer(const ProxyOptions& options, const Clock& clock, Random random,
              obs::Registry& metrics, obs::Logger logger);
  ~ProxyServer() { Stop(); }
  ProxyServer(const ProxyServer&) = delete;
  ProxyServer& operator=(const ProxyServer&) = delete;

  // INVALID_ARGUMENT names a setting, UNAVAILABLE an address that cannot be listened on.
  absl::Status Start();
  // For /readyz. UNAVAILABLE: no catalog is loaded yet, no shard group has answered for some
  // seconds, or the proxy is draining; the text says which.
  absl::Status readiness() const;
  bool ready() const { return readiness().ok(); }
  // Of the first address, and of the KV API (0: not served).
  int port() const { return info_.port; }
  int kv_port() const { return kv_server_ == nullptr ? 0 : kv_server_->port(); }
  // Every I/O thread has turned since the last call, or was idle: for /livez.
  bool alive();
  ThreadPacking& packing() { return packing_; }
  // Accepts no more, finishes what is in flight, closes connections when their clients expect no
  // reply; after `limit` whatever is left is cut off. True: nothing was.
  bool Drain(std::chrono::milliseconds limit);
  // Ends at once what Drain did not. Idempotent; the destructor calls it.
  void Stop();

 private:
  void CreateThreads();
  void StartFeed();
  absl::Status Listen();
  absl::Status ListenForKv();
  std::vector<IoThread*> Threads() const;
  void WatchCatalog();
  void OnCatalog(const catalog::Catalog& catalog);
  // Makes every connection follow the present users, and then calls `done` on any thread.
  void FollowUsers(Task done);
  // Tells meta once every connection follows the users of `catalog`.
  void ConfirmUsers(const catalog::Catalog& catalog);
  void Report();

  const ProxyOptions options_;
  const Clock& clock_;
  Random random_;
  obs::Registry& registry_;
  const obs::Logger logger_;
  ProxyInfo info_;
  Passwords passwords_;
  Users users_;
  DenialLog denials_;
  ConnectionMetrics metrics_;
  ClientList clients_;
  pubsub::FeedThread feed_;
  SubscriberMetrics subscribers_;
  std::unique_ptr<CatalogAdmin> catalog_;
  ThreadPacking packing_;
  Redirects redirects_;
  ClientExchange exchange_;
  IoShared shared_;
  std::optional<CrossSlotReporter> reporter_;  // ends after catalog_, which calls it back
  std::atomic<bool> loaded_ = false;
  std::atomic<bool> draining_ = false;
  std::atomic<uint64_t> abandoned_at_ = 0;  // of the newest catalog's rescue
  int abandoned_groups_ = 0;                // in that catalog; only OnCatalog uses it
  bool stopped_ = false;

  std::vector<std::unique_ptr<IoThread>> threads_;
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  std::unique_ptr<KvApiServer> kv_server_;
  std::unique_ptr<rpc::CatalogWatcher> watcher_;
  std::unique_ptr<Executor> housekeeping_;
  std::unique_ptr<Periodic> password_check_;
  std::unique_ptr<Periodic> cross_slot_report_;
};

}  // namespace kdb::proxy

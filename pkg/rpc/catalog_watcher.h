// Keeps a copy of the catalog new: watches a meta server, another when that fails, and while none
// answers asks kv servers for the copies that they cache (design 6: proxies start, and serve on,
// with meta down). It leaves a meta group that a recovery has replaced (README.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/obs/limited_log.h"
#include "pkg/obs/log.h"
#include "pkg/rpc/packed_catalog.h"
#include "pkg/tls/policy.h"
#include "proto/catalog.pb.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::rpc {

class GrpcGossip;

struct CatalogWatcherOptions {
  std::vector<std::string> meta_seeds;
  std::vector<std::string> kv_seeds;  // may be empty; the first catalog names more
  std::string cluster_id;  // catalogs of others are refused; empty: the first one seen decides
  std::chrono::milliseconds min_backoff{50};
  std::chrono::milliseconds max_backoff{1000};
  std::chrono::milliseconds warn_after{2000};  // without an answer of meta
  tls::Policy tls = {};
  uint64_t generation = 0;  // catalogs of earlier ones are refused (generation.h)
  bool gossips = true;      // false: the owner does, and calls Offer
  // The first catalog waits at most this long for the other servers, which may know of a recovery.
  std::chrono::milliseconds survey{3000};
};

// Thread-safe. Has threads of its own, joined by the destructor.
class CatalogWatcher {
 public:
  // Called on the watcher's thread with ever newer versions; must not block for long.
  using OnCatalog = absl::AnyInvocable<void(const catalog::Catalog&)>;

  CatalogWatcher(CatalogWatcherOptions options, OnCatalog on_catalog, obs::Logger logger,
                 Random random);
  ~CatalogWatcher();

  // Somebody answered with a newer epoch than the catalog has: asks the next meta server at once,
  // unless the last such call was less than min_backoff ago.
  void Refresh();
  // Takes a catalog from another source, and leaves the present server. Returns at once.
  void Offer(const catalog::Catalog& catalog);

 private:
  using Clock = std::chrono::steady_clock;

  void Run();
  // Watches one server until its stream ends, is damaged, or turns out to be another cluster's.
  // True when it gave a newer catalog, or was left because of Refresh.
  bool Watch(const std::string& address);
  void AskKvServers();
  // Returns the call's error, or CANCELLED if the watcher has something better to do.
  absl::Status AskKvServer(const std::string& address);
  // Says why there is no catalog, once that has lasted.
  void Warn();
  // False when the reply is damaged, or Take refuses it.
  bool TakeReply(metapb::WatchReply reply, const std::string& from);
  // False when it is another cluster's, or from before a known recovery.
  bool Take(const catalog::Catalog& catalog, const std::string& from);
  void TakeOffer();
  // Starts the gossip, and returns the best catalog of its first round.
  catalog::Catalog Survey(const catalog::Catalog& first);
  void Adopt(const catalog::Catalog& catalog);
  std::unique_ptr<GrpcGossip> NewGossip();
  // False when stopping.
  bool Pause(int failures);
  bool stopping();

  const CatalogWatcherOptions options_;
  const obs::Logger logger_;
  obs::LimitedLog warnings_;

  // Of the watcher's thread.
  OnCatalog on_catalog_;
  Random random_;
  std::vector<std::string> meta_servers_;  // the seeds, then those that the catalog names
  std::vector<std::string> kv_servers_;    // those of the catalog; empty unless it gossips
  size_t next_kv_server_ = random_.Next();
  std::string cluster_id_;
  uint64_t version_ = 0;
  uint64_t generation_ = options_.generation;
  CatalogUnpacker unpacker_;
  Clock::time_point heard_ = Clock::now();       // of meta
  std::map<std::string, std::string> troubles_;  // since then, the last one of each server

  Mutex mu_;
  CondVar cv_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  bool refresh_ ABSL_GUARDED_BY(mu_) = false;
  Clock::time_point last_refresh_ ABSL_GUARDED_BY(mu_);
  grpc::ClientContext* running_ ABSL_GUARDED_BY(mu_) = nullptr;
  std::optional<catalog::Catalog> offer_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<const catalog::Catalog> known_ ABSL_GUARDED_BY(mu_);  // shared with the gossip
  bool surveyed_ ABSL_GUARDED_BY(mu_) = false;

  const std::unique_ptr<GrpcGossip> gossip_;  // null unless it gossips
  std::thread thread_;                        // last: it uses all of the above
};

}  // namespace kdb::rpc

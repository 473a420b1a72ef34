// Makes the replies of all Watch streams of one server. Each reply is made once, and shared by the
// watchers that have the same catalog.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "pkg/base/mutex.h"
#include "pkg/obs/metrics.h"
#include "pkg/rpc/packed_catalog.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

// Thread-safe.
class CatalogFeed {
 public:
  // Shared, because streams may still be writing a reply when a newer catalog replaces it.
  using Reply = std::shared_ptr<const metapb::WatchReply>;

  // Bounds on the catalogs that are kept as bases of differences. The newest is always kept.
  static constexpr size_t kMaxKept = 32;
  static constexpr size_t kMaxKeptBytes = 8 << 20;

  // `metrics` outlives the feed.
  explicit CatalogFeed(obs::Registry& metrics);

  // The reply that brings a watcher to `latest`, or to a newer catalog that an earlier call passed.
  // `watcher` starts as the stream's request, and is updated to what it has after the reply.
  Reply Next(const catalog::Catalog& latest, metapb::WatchRequest& watcher);

 private:
  struct Base {
    rpc::SerializedCatalog catalog;
    Reply to_newest = nullptr;  // null until a watcher needs it
  };
  struct Sent {
    Sent(obs::Registry& metrics, const char* form);
    Reply Count(const Reply& reply) const;

    obs::Counter& replies;
    obs::Counter& bytes;
  };

  void AddLocked(const catalog::Catalog& newest) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Base& FindLocked(uint64_t checksum) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Sent sent_plain_, sent_whole_, sent_differences_;

  Mutex mu_;
  Reply plain_ ABSL_GUARDED_BY(mu_);            // the newest catalog
  std::deque<Base> kept_ ABSL_GUARDED_BY(mu_);  // newest first
  size_t kept_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  Base empty_ ABSL_GUARDED_BY(mu_);  // for watchers whose catalog is not kept
};

}  // namespace kdb::meta

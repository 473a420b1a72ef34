// One Watch call: the newest catalog whenever the one sent before was written. A slow watcher skips
// versions, so that it costs one catalog of memory at most.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>

#include "pkg/base/mutex.h"
#include "pkg/meta/catalog_feed.h"
#include "pkg/meta/state_hub.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::meta {

// Owns itself until gRPC is done with it.
class WatchStream final : public grpc::ServerWriteReactor<metapb::WatchReply>,
                          public StateHub::Subscriber {
 public:
  // `hub` and `feed` outlive the call.
  static grpc::ServerWriteReactor<metapb::WatchReply>* Start(StateHub& hub, CatalogFeed& feed,
                                                             const metapb::WatchRequest& request);

  void OnChange() override;
  void OnWriteDone(bool ok) override;
  void OnCancel() override;
  void OnDone() override;

 private:
  WatchStream(StateHub& hub, CatalogFeed& feed, const metapb::WatchRequest& request)
      : hub_(hub), feed_(feed), watcher_(request) {}
  enum class Step { kWait, kWrite, kFinish };
  // Why the watch ends now; OK: it goes on.
  absl::Status EndLocked(const StatePtr& latest) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Takes the newest state to be written, if it was not yet and nothing is in the way.
  Step NextLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Do(Step step);

  StateHub& hub_;
  CatalogFeed& feed_;
  // Shared with the hub's calls; given up in OnDone.
  std::shared_ptr<WatchStream> self_;
  CatalogFeed::Reply reply_;  // of the write that is under way
  grpc::Status end_;          // set before kFinish

  Mutex mu_;
  metapb::WatchRequest watcher_ ABSL_GUARDED_BY(mu_);  // what it has once all writes have arrived
  bool writing_ ABSL_GUARDED_BY(mu_) = false;
  bool cancelled_ ABSL_GUARDED_BY(mu_) = false;
  bool finished_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::meta

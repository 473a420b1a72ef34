// Gives proxies the broker of a shard group's leader: streams of proto/pubsub.proto.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"
#include "pkg/base/periodic.h"
#include "pkg/net/connection.h"
#include "pkg/net/loop.h"
#include "pkg/obs/metrics.h"
#include "pkg/pubsub/broker.h"

namespace kdb::pubsub {

// Thread-safe. The broker has a thread of its own: patterns may take long to match, and commands
// must not wait for that.
class BrokerServer {
 public:
  // The group's member on this server. Its functions may be called on any thread.
  struct Member {
    std::string cluster_id;
    uint64_t gid = 0;
    std::function<std::string()> leader_address;  // empty: unknown, or this one leads
  };

  // `loop` is the one that its connections run on; they are closed before the server goes.
  BrokerServer(net::Loop& loop, obs::Registry& metrics);
  ~BrokerServer();
  BrokerServer(const BrokerServer&) = delete;
  BrokerServer& operator=(const BrokerServer&) = delete;

  // Until then streams are refused with UNAVAILABLE.
  void Attach(Member member);
  // Ends all streams, after a hand-over that is under way; `member` is not used any more. Not from
  // the loop.
  void Detach();

  // The member leads in `term` from now on; 0: in none. A member that stops leading still publishes
  // the entries of its term, until NoteApplied tells of a later one. Then it hands its feeds over.
  void SetLeading(uint64_t term);
  // The member has passed to Publish all messages of entries before `term`.
  void NoteApplied(uint64_t term);
  // The term whose messages it publishes; 0: none.
  uint64_t term() const { return term_.load(std::memory_order_relaxed); }
  const SubscriberTable& subscribers() const { return broker_.subscribers(); }
  bool wants_changed_keys() const { return broker_.wants_changed_keys(); }
  AwaitedNames& awaited() { return broker_.awaited(); }

  // A proxy's new connection, on the loop; for net::Listener.
  std::unique_ptr<net::Handler> Open(std::shared_ptr<net::Connection> connection);

  // Messages of executed log entries, in their order. Never blocks; drops what is over
  // kMaxLoggedBytes, and tells the feeds. `dropped`: how many were dropped before.
  void Publish(std::vector<pubsubpb::Message> messages, uint64_t dropped = 0);

 private:
  class Stream;
  struct Feed;

  absl::Status Check(const pubsubpb::Hello& hello) const;
  pubsubpb::BrokerFrame RedirectionLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // `next_term` is 0 if messages of this term may be missing.
  void EndTermLocked(uint64_t next_term) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // On the loop, so that signs of life never wait behind the broker's work.
  void Reassure();

  // --- On the broker's thread.
  void Send(Feed& feed, const pubsubpb::BrokerFrame& frame);
  void NotePublished();

  net::Loop& loop_;
  obs::Gauge& open_feeds_;
  obs::Counter& published_;
  obs::Counter& cut_off_;
  obs::Counter& dropped_;
  mutable Mutex mu_;
  std::optional<Member> member_ ABSL_GUARDED_BY(mu_);
  std::vector<Stream*> streams_ ABSL_GUARDED_BY(mu_);
  std::atomic<uint64_t> term_ = 0;  // changes under mu_
  bool leads_ ABSL_GUARDED_BY(mu_) = false;
  int handing_over_for_ ABSL_GUARDED_BY(mu_) = 0;  // calls of Reassure
  int ends_under_way_ ABSL_GUARDED_BY(mu_) = 0;    // that the broker's thread has yet to send
  CondVar term_ended_;
  std::atomic<size_t> logged_bytes_ = 0;  // waiting for the broker
  Broker broker_;                         // its thread's
  uint64_t counted_ = 0;                  // its thread's: messages in `published_`
  // Last: tasks use all of the above.
  std::unique_ptr<Executor> thread_;
  std::unique_ptr<Periodic> tick_;
  std::unique_ptr<Periodic> reassure_;
};

}  // namespace kdb::pubsub

// The cache of one tracking client: decides which keys are tracked, and when it gets invalidations.
//
// An invalidation waits for the replies of the tracked reads that were under way when it came.
// Such a reply may have the old value, and the client would cache that for good.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/proxy/push/tracker.h"
#include "pkg/proxy/push/tracking_options.h"
#include "pkg/redis/command.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::proxy {

// If more invalidations wait for replies, they become one invalidation of all keys.
inline constexpr size_t kMaxHeldInvalidationBytes = 1 << 20;

// Encodes a key list (pkg/redis/changed_keys.h) as a push, or in RESP2 as a subscriber's message.
std::string EncodeInvalidation(std::string_view keys, resp::Version version);

// Not thread-safe. Commands are known by the numbers of their replies (reply_queue.h).
class ClientCache {
 public:
  using Args = std::span<const std::string_view>;

  // `tracker` and `options` outlive it. `send` gets nothing until options.on is set, which the
  // caller does after `joined`.
  ClientCache(Tracker& tracker, const TrackingOptions& options, Tracker::Invalidate send,
              Tracker::Joined joined);
  ~ClientCache() { tracker_.Leave(member_); }
  ClientCache(const ClientCache&) = delete;
  ClientCache& operator=(const ClientCache&) = delete;

  // Call it when the options have changed.
  void AddPrefixes();
  // Call it before the command starts. For a `queued` command, `number` is that of EXEC.
  void OnCommand(const redis::Command& command, Args args, uint64_t number, bool queued);
  void OnReply(uint64_t number, std::string_view reply);
  // The client has been given all replies before `first_pending`.
  void OnSent(uint64_t first_pending);
  // Invalidates all keys after this reply.
  void InvalidateAllAfter(uint64_t number);

 private:
  struct Held {
    uint64_t until;  // it goes out when first_pending_ has reached this
    std::string keys;
  };
  // A write of a NOLOOP client, whose change the tracker will withhold.
  struct OwnWrite {
    std::string key;
    bool replies_count;  // it has changed nothing if it replies 0
  };

  bool TracksReads() const;
  void OnRead(const redis::Command& command, Args args, uint64_t number);
  void OnWrite(const redis::Command& command, Args args, uint64_t number, bool queued);
  void Invalidate(std::string_view keys);

  Tracker& tracker_;
  const TrackingOptions& options_;
  Tracker::Invalidate send_;
  const Tracker::Member member_;
  std::vector<int> positions_;  // scratch
  uint64_t first_pending_ = 0;
  uint64_t reads_end_ = 0;  // the number after that of the newest tracked read
  std::deque<Held> held_;
  size_t held_bytes_ = 0;
  absl::flat_hash_map<uint64_t, OwnWrite> own_writes_;  // that have no reply yet
  // A blocked read may wait for ever, so nothing waits for it. Its reply is invalidated at once.
  std::optional<Held> blocked_read_;
};

}  // namespace kdb::proxy

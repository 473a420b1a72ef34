// The cache of one tracking client: decides which keys are tracked, and when it gets invalidations.
//
// An invalidation waits for the replies of the tracked reads that were under way when it came.
// Such a reply may have the old value, and the client would cache that for good.
//
// The leader's notice of the client's own write may come late. So the cache invalidates those keys
// itself: when the write starts if it can, or else right after its reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/proxy/push/tracker.h"
#include "pkg/proxy/push/tracking_options.h"
#include "pkg/redis/command.h"
#include "pkg/redis/script_keys.h"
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
  ~ClientCache();
  ClientCache(const ClientCache&) = delete;
  ClientCache& operator=(const ClientCache&) = delete;

  void OnOptionsChanged();
  // For the client's next command (wire::Op::writer).
  uint64_t writer() const { return options_.no_loop ? writer_ : 0; }
  // Call it before the command starts. For a `queued` command, `number` is that of EXEC.
  void OnCommand(const redis::Command& command, Args args, uint64_t number, bool queued);
  // Takes a group's report, which comes before the reply of its script or transaction.
  void OnScriptKeys(const redis::ScriptKeys& keys);
  void OnReply(uint64_t number, std::string_view reply);
  // The client has been given all replies before `first_pending`. Call it after each reply.
  void OnSent(uint64_t first_pending);
  // Invalidates all keys after this reply.
  void InvalidateAllAfter(uint64_t number);

 private:
  struct Held {
    uint64_t until;  // it goes out when first_pending_ has reached this
    std::string keys;

    bool operator==(const Held&) const = default;
  };
  // A write whose change the tracker will withhold, so that the client gets it only once.
  struct SkippedWrite {
    std::string key;
    bool replies_count;  // it has changed nothing if it replies 0
  };

  // Keys that the client may have changed. Too many become all keys.
  struct Written {
    void Add(std::string_view key);

    std::string list = {};
    bool all = false;
  };
  // A command or a transaction whose changes are invalidated right after its reply.
  struct OwnChange {
    Written keys = {};
    Written declared = {};  // by its scripts; they count if no report comes
    bool has_script = false;
  };

  bool TracksReads() const;
  // A redirected invalidation has no order with replies, so the leader's notice will do.
  bool SendsOwnChanges() const { return options_.redirect == 0 && !options_.no_loop; }
  void OnScript(const redis::Command& command, Args args, uint64_t number);
  void SkipChange(const redis::Command& command, Args args, uint64_t number);
  void TrackScriptReads(const redis::ScriptKeys& keys);
  void EndSkip(uint64_t number, std::string_view reply);
  void EndOwnChange(uint64_t number, std::string_view reply);
  void SendOwnChange(uint64_t number, const Written& written);
  void SendByPrefix(const std::vector<std::string_view>& keys);
  void OnRead(const redis::Command& command, Args args, uint64_t number);
  void OnWrite(const redis::Command& command, Args args, uint64_t number, bool queued);
  void Invalidate(std::string_view keys);

  Tracker& tracker_;
  const TrackingOptions& options_;
  Tracker::Invalidate send_;
  const Tracker::Member member_;
  uint64_t writer_ = 0;
  std::vector<int> positions_;  // scratch
  uint64_t first_pending_ = 0;
  uint64_t reads_end_ = 0;  // the number after that of the newest tracked read
  std::deque<Held> held_;
  size_t held_bytes_ = 0;
  absl::flat_hash_map<uint64_t, SkippedWrite> skipped_;  // that have no reply yet
  std::map<uint64_t, OwnChange> own_changes_;            // whose replies have not been sent
  std::map<uint64_t, Tracker::Moment> script_reads_;     // tracked, and without a reply yet
  // Reports have no number, so the next reply of a script takes all that have come.
  std::optional<Written> reported_;
  // A blocked read may wait for ever, so nothing waits for it. Its reply is invalidated at once.
  std::optional<Held> blocked_read_;
};

}  // namespace kdb::proxy

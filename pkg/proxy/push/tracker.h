// Knows which clients of one I/O thread cache which keys, and invalidates those that change.
//
// While it has clients, all leaders send it the names of all changed keys. If it may have missed
// some, it invalidates everything. That is so after a gap, and when a leader learns of it late.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "pkg/base/executor.h"
#include "pkg/base/siphash.h"
#include "pkg/proxy/proxy_info.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::proxy {

// The pairs of key and client that all threads of a proxy keep together.
inline constexpr size_t kMaxTrackedItems = 1'000'000;
// The changed keys that one thread remembers for scripts under way.
inline constexpr size_t kMaxRecentChanges = 65'536;
// A flush invalidates all keys when its last group has reported it, or this long after the first.
inline constexpr std::chrono::milliseconds kFlushPatience{250};

// Not thread-safe, but for Deliver.
class Tracker final : public pubsub::Receiver {
 public:
  // Names a client from Join to Leave. It is never used again.
  using Member = uint64_t;
  // Takes a key list (pkg/redis/changed_keys.h). It must not call the tracker.
  using Invalidate = absl::AnyInvocable<void(std::string_view keys)>;
  using Joined = absl::AnyInvocable<void()>;
  // All references outlive the tracker.
  struct Parts {
    pubsub::Uplink& uplink;
    size_t receiver;  // its number at the uplink
    Executor& executor;
    TrackingCounts& counts;
  };

  // Beyond `max_items` it invalidates everything. `seed` keeps the hashes of keys unpredictable.
  Tracker(const Parts& parts, size_t max_items, SipKey seed)
      : parts_(parts), max_items_(max_items), seed_(seed) {}

  // Calls `joined` later, unless the member leaves first. Its reads may start from then on.
  Member Join(Invalidate invalidate, Joined joined);
  void Leave(Member member);

  // Call it before the read starts. The member gets one invalidation, at the key's next change.
  void NoteRead(Member member, std::string_view key);
  // Invalidates the key for this member alone, if it is tracked.
  void InvalidateNow(Member member, std::string_view key);
  bool Tracks(Member member, std::string_view key) const;
  // Stops tracking the key for the member, without an invalidation. Returns whether it was tracked.
  bool Untrack(Member member, std::string_view key);
  // From now on the member gets every change of a key with this prefix.
  void AddPrefix(Member member, const std::string& prefix);

  // Returns a number for the member's writes (wire::Op::writer), in place of its last one. The
  // member gets no change that a leader reports under this number.
  uint64_t NewWriter(Member member);

  // For a write without such a number: withholds the key's next change from the member. That change
  // may be another client's. Then the member gets its own change instead, which follows.
  // Returns false if there is no room.
  bool SkipChange(Member member, std::string_view key);
  // Takes a SkipChange back. Returns false if a change has already been withheld.
  bool CancelSkip(Member member, std::string_view key);

  // A script's keys are known only with its reply, and a change may be announced before that. So
  // changes are remembered until each BeginScript has had its EndScript.
  using Moment = uint64_t;
  Moment BeginScript();
  void EndScript();
  // It may be true in error. `since` is that of a script that has not ended. Changes under
  // the member's writer do not count.
  bool ChangedSince(Moment since, std::string_view key, Member member) const;

  void Deliver(std::vector<pubsub::Happening> happenings) override;

 private:
  using Members = absl::InlinedVector<Member, 2>;
  struct Client {
    Invalidate invalidate;
    Joined joined;
    std::vector<std::string> prefixes = {};
    uint64_t writer = 0;
  };
  struct RecentChange {
    Moment last = 0;
    Member author = 0;          // of the last change; 0: not known
    Moment last_of_others = 0;  // the last change that is not that member's
  };
  // By member and prefix.
  using Matches = std::map<std::pair<Member, std::string_view>, std::vector<std::string_view>>;

  uint64_t HashOf(std::string_view key) const { return SipHash24(seed_, key); }
  void Announce(uint64_t waiter, bool more);
  void Take(const pubsub::Happening& happening);
  void OnChanged(const pubsubpb::Message& notice);
  void OnFlushed(uint32_t slots);
  // Returns the members that skip this change. Its `author` does so without a SkipChange.
  Members TakeSkips(uint64_t hash, Member author);
  void InvalidateReaders(std::string_view key, uint64_t hash, const Members& skipping);
  void MatchPrefixes(std::string_view key, const Members& skipping, Matches& matches) const;
  void Remember(uint64_t hash, Member author);
  void InvalidateKey(Member member, std::string_view key);
  void InvalidateAll(bool also_broadcast);
  void ClearReaders();
  void Count(int64_t keys, int64_t items);

  const Parts parts_;
  const size_t max_items_;
  const SipKey seed_;
  Member last_member_ = 0;
  absl::flat_hash_map<Member, Client> clients_;
  uint64_t writers_made_ = 0;
  absl::flat_hash_map<uint64_t, Member> writers_;
  size_t flushed_slots_ = 0;  // since all keys were last invalidated
  uint64_t flushes_ = 0;      // that have waited for other groups
  // By the hash of the key, and sorted. Members that left stay until the key changes.
  absl::flat_hash_map<uint64_t, Members> readers_;
  size_t items_ = 0;                              // in readers_
  absl::flat_hash_map<uint64_t, Members> skips_;  // a member is there once for each SkipChange
  size_t skip_count_ = 0;
  std::map<std::string, std::set<Member>, std::less<>> prefixes_;
  std::map<size_t, size_t> prefix_lengths_;             // how many of prefixes_ have each length
  size_t scripts_ = 0;                                  // under way
  Moment now_ = 0;                                      // counts the changes that were remembered
  Moment forgotten_ = 0;                                // recent_ lacks the changes up to this one
  absl::flat_hash_map<uint64_t, RecentChange> recent_;  // by the hash of the key
};

}  // namespace kdb::proxy

// Bounds the memory that large replies take in a proxy, from their arrival until clients have them.
//
// The size of a reply shows only when it is there. A read changes nothing, so a reply that does not
// fit is dropped, and the read is done again when there is room (HeldReads).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "pkg/base/mutex.h"

namespace kdb::routing {

// Smaller replies are always taken.
inline constexpr size_t kSmallReplyBytes = 16 << 10;

// Thread-safe. Outlives its claims.
//
// One command at a time may overdraw the limit, once clients have read most of what they can read.
// So a reply that is larger than the limit gets through, and parts of replies that wait for other
// parts cannot block each other.
class ReplyRoom {
 public:
  // A command, by its client and its ShardOp::number.
  struct Asker {
    const void* client = nullptr;
    uint64_t number = 0;
  };

  // Room for one command's reply, until the object is destroyed. Not thread-safe.
  class Claim {
   public:
    Claim() = default;
    Claim(Claim&& other) noexcept;
    Claim& operator=(Claim&& other) noexcept;
    ~Claim();

   private:
    friend class ReplyRoom;

    ReplyRoom* room_ = nullptr;
    size_t bytes_ = 0;
    bool overdraws_ = false;
  };

  explicit ReplyRoom(size_t limit) : limit_(static_cast<int64_t>(limit)) {}

  // Adds `bytes` to `claim`, or returns false. `others_first`: older reads are waiting, so it only
  // succeeds for the command that overdraws, and for those that this command may have to wait for.
  bool Extend(Claim& claim, size_t bytes, Asker asker, bool others_first);

  // Changes of the bytes that clients could read now, and of those behind an unanswered command.
  void NoteUnread(int64_t change) { unread_.fetch_add(change); }
  void NoteQueued(int64_t change) { queued_.fetch_add(change); }
  // Counts the clients whose reads wait for room, once for each group.
  void NoteWaiting(int64_t change) { waiting_.fetch_add(change); }
  int64_t waiting() const { return waiting_.load(); }

 private:
  const int64_t limit_;
  std::atomic<int64_t> unread_ = 0;
  std::atomic<int64_t> queued_ = 0;
  std::atomic<int64_t> waiting_ = 0;

  Mutex mu_;
  size_t claimed_ ABSL_GUARDED_BY(mu_) = 0;
  size_t overdrafts_ ABSL_GUARDED_BY(mu_) = 0;  // claims, all of one client
  Asker overdrawn_by_ ABSL_GUARDED_BY(mu_);     // the first of them
};

}  // namespace kdb::routing

// Executes reads on threads with one queue, so that no read waits while a thread is free. Walks
// over all keys may take seconds, and leave one thread to the others. So do reads that wait for a
// slow disk. The raft role executes quick reads itself, which is sooner than a thread wakes up.
//
// It also bounds the memory of replies, whose size shows only when a read runs. A read gets room()
// for its reply. If that is too little, it is done again as kLarge: those run one at a time, and
// only while the replies that are not sent yet are below the limit.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"
#include "pkg/base/payload.h"

namespace kdb::server {

enum class ReadKind : uint8_t { kQuick, kOther, kWalk, kSlowDisk, kLarge };

// Thread-safe.
class Readers {
 public:
  // At least one thread; all outlive the object.
  Readers(std::vector<Executor*> threads, Executor& raft, size_t max_reply_bytes = SIZE_MAX);

  // Several run at a time, those of each kind in the order posted.
  void Post(Task read, ReadKind kind);
  // The largest reply that a read of this kind may build now.
  size_t room(ReadKind kind) const;
  // Counts `reply` until the last copy of the result is gone, which may outlive the object.
  Payload Track(Payload reply) const;
  size_t reply_bytes() const { return shared_->reply_bytes.load(); }
  // Drops what waits, now and later. What is running goes on.
  void Close();

 private:
  // Reads of a kind that may not take all threads.
  struct Lane {
    std::deque<Task> waiting;
    size_t running = 0;
  };
  struct Shared {
    Shared(size_t threads, size_t limit) : most_slow(threads - 1), max_reply_bytes(limit) {}
    bool has_room() const { return reply_bytes.load() < max_reply_bytes; }
    // The next for a thread, empty: none may run.
    Task Next() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu);
    Task NextOf(Lane& lane, size_t most_running) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu);
    std::deque<Task>& QueueOf(ReadKind kind) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu);

    const size_t most_slow;  // 0: one thread does all in order
    const size_t max_reply_bytes;
    std::atomic<size_t> reply_bytes = 0;
    Mutex mu;
    std::deque<Task> quick ABSL_GUARDED_BY(mu);
    std::deque<Task> others ABSL_GUARDED_BY(mu);
    Lane walks ABSL_GUARDED_BY(mu);
    Lane slow_disk ABSL_GUARDED_BY(mu);
    Lane large ABSL_GUARDED_BY(mu);
    std::vector<Executor*> idle ABSL_GUARDED_BY(mu);
    bool closed ABSL_GUARDED_BY(mu) = false;
  };
  struct Tracked;

  static void Work(Shared& shared, Executor* self);
  static void RunQuick(Shared& shared);

  Executor& raft_;
  const std::shared_ptr<Shared> shared_;  // with those at work: a read may end its owner's life
};

}  // namespace kdb::server

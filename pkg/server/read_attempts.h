// Chooses how a read batch is executed, and how it goes on if memory lacks a record.
//
// With a fast disk, a reader thread simply waits for it. With a slow one:
//  1. A batch of the first lane is answered from memory. Its proxy sends the cold ops again.
//  2. Any other batch has its records prefetched, and is then answered from memory.
//  3. If that still misses, it waits for the disk on a thread that others do not need.
#pragma once

#include "pkg/kv/shard_state.h"
#include "pkg/server/readers.h"
#include "pkg/wire/read_lane.h"

namespace kdb::server {

// Not thread-safe.
class ReadAttempts {
 public:
  struct Attempt {
    ReadKind kind = ReadKind::kOther;
    kv::OnMiss on_miss = kv::OnMiss::kWait;
    bool after_prefetch = false;
    friend bool operator==(const Attempt&, const Attempt&) = default;
  };
  struct Conditions {
    bool disk_is_slow = false;
    // The batch is one command, and no other such batch is under way. It holds up nobody then,
    // and sending it back would only cost a round trip.
    bool alone = false;
  };

  ReadAttempts(wire::ReadLane lane, bool quick);

  const Attempt& Next(Conditions conditions);
  const Attempt& last() const { return last_; }
  bool quick() const { return kind_ == ReadKind::kQuick; }

  // The last attempt has ended with needs_disk.
  void NoteMiss();
  // The last attempt has ended with needs_room.
  void NoteTooLarge() { kind_ = ReadKind::kLarge; }
  // Later attempts do not run on the raft role.
  void NeedThread();

 private:
  Attempt OnSlowDisk(bool alone) const;

  ReadKind kind_;
  int skipping_attempts_;  // this many more may skip the ops that miss
  bool prefetched_ = false;
  Attempt last_;
};

}  // namespace kdb::server

// Watches the command streams of one proxy. It notes in World::troubles when commands wait behind
// full batches.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string_view>

#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class LinkWatch {
 public:
  enum Direction { kReads, kWrites };

  // `world` outlives it.
  explicit LinkWatch(World& world) : world_(world) {}

  // `batch` is a wire::Batch.
  void NoteSent(uint64_t gid, Direction direction, std::string_view batch);
  void NoteAnswer(uint64_t gid) { groups_[gid].answered_at = world_.loop.Now(); }
  // `reply` is a wire::BatchReply.
  void NoteWriteReply(uint64_t gid, std::string_view reply);
  // The proxy has died.
  void Forget() { groups_.clear(); }

 private:
  struct Batch {
    Troubles::Time sent_at{0};
    bool full = false;
  };
  struct Group {
    std::array<Batch, 2> last = {};  // by Direction
    Troubles::Time answered_at{0};
  };

  World& world_;
  std::map<uint64_t, Group> groups_;
};

}  // namespace kdb::sim

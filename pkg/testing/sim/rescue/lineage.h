// Follows the scribes' keys through the engines of all groups, and the groups' logs through their
// messages. So it knows what a lost group had, whatever the rescue reports.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Violations become problems of the world. Not thread-safe.
class Lineage {
 public:
  // Both outlive it.
  Lineage(World& world, const std::vector<std::string>& keys);
  ~Lineage() { world_.slots.on_newer = nullptr; }
  Lineage(const Lineage&) = delete;
  Lineage& operator=(const Lineage&) = delete;

  // A member of the group sends this message.
  void Sent(uint64_t gid, const raft::Message& message);

  // Whether the copy has every entry that its group can have committed.
  bool IsComplete(const catalog::LostGroup& lost) const;
  // Whether the group went on in a later term than the copy's.
  bool IsForked(const catalog::LostGroup& lost) const;
  // False if a group has held the key with this entry, and no abandoned one has or was to get it.
  bool IsExposed(size_t key, const std::string& entry) const;
  // Checks that `values` begin with the values that the copy's log led to.
  void CheckKept(const catalog::Rescue& rescue, const catalog::LostGroup& lost,
                 const std::vector<std::string>& values) const;

 private:
  // A key in one group, from an entry of that group's log on.
  struct State {
    raft::Index index = 0;
    std::optional<std::string> value;  // nullopt: the slot is neither held nor handed over
    uint64_t handed_to = 0;
  };
  struct Group {
    std::map<raft::Index, raft::Term> applied;  // where a write of an engine ended
    raft::Index acknowledged = 0;               // these two are the highest of any member
    raft::Term acknowledged_in = 0;
    std::map<size_t, std::vector<State>> keys;
  };

  absl::Status OnNewer(uint64_t gid, const storage::Reader& state, const exec::SlotSet& changed);
  // The group has just become the key's owner.
  void CheckHandedOver(uint64_t gid, size_t key, const std::string& value) const;
  // Whether the key came to a group that was lost in its turn, after this rescue had planned it.
  bool IsLostAgain(const catalog::Rescue& rescue, size_t key) const;

  World& world_;
  const std::vector<std::string>& keys_;
  std::map<uint64_t, Group> groups_;
  std::vector<uint64_t> newest_revs_;  // by key, in any group
};

}  // namespace kdb::sim

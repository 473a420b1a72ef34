// Collects the ops of a round that has not started.
#pragma once

#include <cstdint>
#include <list>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "pkg/rounds/member.h"

namespace kdb::rounds {

// The locks and the clients of some ops. Ops that share either share a round, or take turns.
class Company {
 public:
  void Add(const Member& member, Locking locking);
  void AddClient(const Member& member) { clients_.insert(member.op->client.get()); }
  bool HasClient(const Member& member) const { return clients_.contains(member.op->client.get()); }
  // Whether the member's locks conflict with those of the company.
  bool Conflicts(const Member& member, Locking locking) const;

  const SlotSet& locked_slots() const { return locked_slots_; }
  // Counts the ops that lock each key.
  const absl::flat_hash_map<shard::KeyId, uint32_t>& keys() const { return keys_; }

 private:
  SlotSet locked_slots_;
  SlotSet slots_of_keys_;
  absl::flat_hash_map<shard::KeyId, uint32_t> keys_;
  absl::flat_hash_set<const routing::ClientState*> clients_;
};

// Not thread-safe.
struct Draft {
  // A round takes ops up to these limits, or one larger op.
  static constexpr size_t kMaxKeys = 1000;
  static constexpr size_t kMaxSlots = 128;
  static constexpr size_t kMaxOpsWithSlots = 512;
  static constexpr size_t kMaxBytes = 256 << 10;

  explicit Draft(Locking locking) : locking(locking) {}

  // Whether the member has to share this round, or wait for it.
  bool Meets(const Member& member, Locking its_locking) const {
    return company.HasClient(member) || company.Conflicts(member, its_locking);
  }
  // A round never locks both keys and slots. Either all of its ops wait for expiry, or none does.
  bool HasRoomFor(const Member& member, Locking its_locking) const;
  void Add(Member member, Locking its_locking, const std::vector<uint64_t>& its_groups);
  // Returns the key whose owner should be the home. `load` counts the rounds that run at a slot's
  // owner. The draft locks keys.
  shard::KeyId KeyOfHome(absl::FunctionRef<size_t(shard::Slot)> load) const;

  Locking locking;
  std::vector<uint64_t> groups;  // ascending
  std::list<Member> members;
  Company company;
  size_t bytes = 0;
  size_t max_ops = kMaxKeys;
};

}  // namespace kdb::rounds

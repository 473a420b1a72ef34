// A round locks keys: it asks for them, and leaves out the ops that do not get theirs.
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/base/mutant.h"
#include "pkg/rounds/round.h"

namespace kdb::rounds {

void Round::AddKeys() {
  std::map<uint64_t, std::vector<shard::KeyId>> by_owner;
  for (const Member& member : members_) {
    for (const shard::KeyId key : member.keys.ids()) {
      const shard::Slot slot = shard::SlotOfKeyId(key);
      const uint64_t owner = parts_.router.OwnerOf(slot);
      owner == home() ? void(home_slots_.set(slot)) : by_owner[owner].push_back(key);
    }
  }
  for (auto& [gid, ids] : by_owner) lenders_[gid].keys = shard::KeySet(std::move(ids));
}

wire::KeyRequest Round::RequestFor(const shard::KeySet& keys) const {
  return {keys.ids(), locking() == Locking::kKeysInOrder || KDB_MUTANT(first_attempt_waits)};
}

// A client's later ops stay behind with a refused one.
void Round::LeaveOut(const shard::KeySet& refused) {
  parts_.metrics.waits.Increment();
  absl::flat_hash_set<const routing::ClientState*> clients;
  std::list<Member> left;
  for (auto next = members_.begin(); next != members_.end();) {
    const auto member = next++;
    if (member->keys.Intersects(refused)) {
      NoteRefusal(*member);
      clients.insert(member->op->client.get());
    }
    if (clients.contains(member->op->client.get())) left.splice(left.end(), members_, member);
  }
  left_out_.merge(left, IsOlder);
  if (!members_.empty()) return;
  // No other op would have to wait with these ops, so a second try without waiting gains nothing.
  for (Member& member : left_out_) member.refusals = Member::kAttemptsAtOnce;
}

void Round::NoteRefusal(Member& member) {
  ++member.refusals;
  member.op->setback = routing::Setback::kNone;
  member.op->timeout_reason = routing::Awaited::kRoundSlots;
}

shard::KeySet Round::KeysOfHome() const {
  std::vector<shard::KeyId> ids;
  for (const Member& member : members_) {
    for (const shard::KeyId key : member.keys.ids()) {
      if (home_slots_[shard::SlotOfKeyId(key)]) ids.push_back(key);
    }
  }
  return shard::KeySet(std::move(ids));
}

std::vector<uint32_t> Round::NumberClients() const {
  absl::flat_hash_map<const routing::ClientState*, uint32_t> numbers;
  std::vector<uint32_t> clients;
  for (const Member& member : members_) {
    const auto next = static_cast<uint32_t>(numbers.size());
    clients.push_back(numbers.try_emplace(member.op->client.get(), next).first->second);
  }
  return clients;
}

}  // namespace kdb::rounds

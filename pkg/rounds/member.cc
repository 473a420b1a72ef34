#include "pkg/rounds/member.h"

#include <utility>

#include "pkg/routing/op_keys.h"

namespace kdb::rounds {

shard::KeySet KeysOf(const routing::ShardOp& op) {
  std::vector<shard::KeyId> ids;
  routing::ForEachKey(op, [&ids](std::string_view key, uint8_t database) {
    if (database == 0) ids.push_back(shard::KeyIdOf(key));
  });
  return shard::KeySet(std::move(ids));
}

// Only the slot's lock covers another database, and what a command reads beyond its keys.
Member::Member(routing::ShardOp& op) : op(&op), strays(op.crossing == routing::Crossing::kStrays) {
  for (const shard::Slot slot : op.slots) slots.set(slot);
  if (strays || (op.reach != routing::Reach::kProven && op.has_command(redis::UsesUnnamedKeys))) {
    return;
  }
  bool first_database = true;
  std::vector<shard::KeyId> ids;
  routing::ForEachKey(op, [&](std::string_view key, uint8_t database) {
    first_database &= database == 0;
    ids.push_back(shard::KeyIdOf(key));
  });
  keys = shard::KeySet(std::move(ids));
  if (!first_database || keys.slots() != slots || keys.size() > kMaxLockedKeys) NeedSlots();
}

}  // namespace kdb::rounds

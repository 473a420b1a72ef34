#include "pkg/testing/sim/rescue/lineage.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/shard/rescues.h"
#include "pkg/storage/system_record.h"

namespace kdb::sim {
namespace {

struct Scroll {
  std::string value;
  uint64_t rev = 0;
};

absl::StatusOr<Scroll> ReadScroll(const storage::Reader& state, const std::string& key) {
  std::string record;
  exec::HeadKey(shard::SlotOf(key), key, &record);
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, state.Get(record, &bytes));
  if (!found) return Scroll();
  exec::Head head;
  KDB_CHECK(exec::DecodeHead(bytes, &head) && !head.apart(), "{} is not in its head", key);
  return Scroll{std::string(head.payload), head.rev};
}

}  // namespace

Lineage::Lineage(World& world, const std::vector<std::string>& keys)
    : world_(world), keys_(keys), newest_revs_(keys.size()) {
  world.slots.on_newer = [this](uint64_t gid, const auto& state, const auto& changed) {
    return OnNewer(gid, state, changed);
  };
}

void Lineage::Sent(uint64_t gid, const raft::Message& message) {
  if (message.type != raft::MessageType::kAppendReply || message.reject) return;
  Group& group = groups_[gid];
  group.acknowledged = std::max(group.acknowledged, message.index);
  group.acknowledged_in = std::max(group.acknowledged_in, message.term);
}

absl::Status Lineage::OnNewer(uint64_t gid, const storage::Reader& state,
                              const exec::SlotSet& changed) {
  KDB_ASSIGN_OR_RETURN(const storage::SystemRecord system, storage::ReadSystemRecord(state));
  Group& group = groups_[gid];
  group.applied[system.applied_index] = system.applied_term;
  for (size_t key = 0; key < keys_.size(); ++key) {
    const shard::Slot slot = shard::SlotOf(keys_[key]);
    if (!changed[slot]) continue;
    KDB_ASSIGN_OR_RETURN(Scroll scroll, ReadScroll(state, keys_[key]));
    const kv::SlotRecord& record = world_.slots.RecordOf(gid, slot);
    const bool moved = record.state == kv::SlotState::kMoved;
    if (record.held() && !shard::IsAbandoned(world_.catalog, gid)) {
      CheckHandedOver(gid, key, scroll.value);
      if (system.rev < newest_revs_[key]) {
        world_.Problem(fmt::format("WATCH versions can repeat: group {} has rev {}, key {} had {}",
                                   gid, system.rev, key, newest_revs_[key]));
      }
    }
    State& now = group.keys[key].emplace_back();
    now.index = system.applied_index;
    now.handed_to = moved ? record.peer : 0;
    if (record.held() || moved) now.value = std::move(scroll.value);
    newest_revs_[key] = std::max(newest_revs_[key], scroll.rev);
  }
  return absl::OkStatus();
}

void Lineage::CheckHandedOver(uint64_t gid, size_t key, const std::string& value) const {
  for (const auto& [source, group] : groups_) {
    const auto states = group.keys.find(key);
    if (states == group.keys.end() || shard::IsAbandoned(world_.catalog, source)) continue;
    const State& last = states->second.back();
    if (last.handed_to == 0 || value.starts_with(last.value.value())) continue;
    world_.Problem(fmt::format("group {} owns key {} without all that group {} has handed over",
                               gid, key, source));
  }
}

bool Lineage::IsComplete(const catalog::LostGroup& lost) const {
  const Group& group = groups_.at(lost.gid());
  // A lone voter commits without a message.
  return world_.scenario.servers > 1 && lost.copy().kind() != catalog::Copy::NONE &&
         lost.copy().index() >= group.acknowledged && !IsForked(lost);
}

bool Lineage::IsForked(const catalog::LostGroup& lost) const {
  const Group& group = groups_.at(lost.gid());
  const raft::Term applied_in = group.applied.empty() ? 0 : group.applied.rbegin()->second;
  return lost.copy().kind() == catalog::Copy::MEMBER &&
         std::max(group.acknowledged_in, applied_in) > lost.copy().term();
}

bool Lineage::IsExposed(size_t key, const std::string& entry) const {
  bool seen = false;
  for (const auto& [gid, group] : groups_) {
    const auto states = group.keys.find(key);
    if (states == group.keys.end()) continue;
    for (const State& state : states->second) {
      const bool lost = shard::IsAbandoned(world_.catalog, gid) ||
                        shard::IsAbandoned(world_.catalog, state.handed_to);
      if ((seen && !lost) || !state.value || state.value->find(entry) == entry.npos) continue;
      if (lost) return true;
      seen = true;
    }
  }
  // A reply can leave before the engine has the write, and a lost home's lender may never get it.
  return !seen && !world_.catalog.abandoned().empty();
}

bool Lineage::IsLostAgain(const catalog::Rescue& rescue, size_t key) const {
  const auto is_target = [&](uint64_t gid) {
    return gid > static_cast<uint64_t>(world_.scenario.shards);
  };
  return std::ranges::any_of(world_.catalog.abandoned(), [&](uint64_t gid) {
    return (is_target(gid) || shard::FindLost(rescue, gid) == nullptr) &&
           groups_.at(gid).keys.contains(key);
  });
}

// By log matching, the copy has all entries up to an applied one of its own last term.
void Lineage::CheckKept(const catalog::Rescue& rescue, const catalog::LostGroup& lost,
                        const std::vector<std::string>& values) const {
  const Group& group = groups_.at(lost.gid());
  const auto next = group.applied.upper_bound(lost.copy().index());
  if (next == group.applied.begin() || std::prev(next)->second != lost.copy().term()) return;
  const raft::Index covered = std::prev(next)->first;
  // The rescue applies the copy's whole log, also a tail that no member has ever applied.
  const bool unseen_tail = covered < lost.copy().index() &&
                           (next == group.applied.end() || next->second != lost.copy().term());
  // A source purges a slot only after its target has come to own it.
  const auto reached_lost_target = [this](size_t key, const State& handed) {
    if (!shard::IsAbandoned(world_.catalog, handed.handed_to)) return false;
    const Group& target = groups_.at(handed.handed_to);
    const auto owns = [&handed](const State& state) {
      return state.handed_to == 0 && state.value && state.value->starts_with(handed.value.value());
    };
    return target.keys.contains(key) && std::ranges::any_of(target.keys.at(key), owns);
  };
  for (const auto& [key, states] : group.keys) {
    const auto later = std::ranges::upper_bound(states, covered, {}, &State::index);
    if (later == states.begin() || IsLostAgain(rescue, key)) continue;
    // The copy may end between two writes of the engine, and after a purge.
    if (later != states.end() && later->index == next->first && !later->value) continue;
    const std::optional<std::string>& value = std::prev(later)->value;
    if (!value || values[key].starts_with(*value)) continue;
    if (unseen_tail && reached_lost_target(key, *std::prev(later))) continue;
    world_.Problem(fmt::format("key {} lacks writes from the copy's log: group {}, up to entry {}",
                               key, lost.gid(), covered));
  }
}

}  // namespace kdb::sim

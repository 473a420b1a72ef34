#include "pkg/routing/parts/cut.h"

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <utility>

#include "pkg/routing/parts/split_call.h"

namespace kdb::routing {
namespace {

constexpr size_t kMostKeysAtOnce = 1000;
// A step within these two fits into any op-memory, and so does one with a single key.
constexpr size_t kKeysOfStep = 500;
constexpr size_t kBytesOfStep = 256 << 10;
constexpr size_t kMostAtomicBytes = 4 << 20;  // of the arguments

size_t KeysOf(const ShardOp& op) { return SplitArgs(*op.command, op.args).keys(); }

// `keys`: where the part's keys stand in the client's command.
OpPtr NewPartOfCall(const ShardOp& whole, std::vector<uint32_t> keys) {
  OpPtr part = NewPart(whole);
  part->order = whole.order;
  part->crossing = whole.crossing == Crossing::kInner ? Crossing::kInner : Crossing::kDirect;
  part->served = whole.served;
  part->any_slot = whole.any_slot;
  part->modifies = whole.modifies;
  part->stores = whole.stores;
  part->deletes = whole.deletes;
  part->call = whole.call;
  part->part = whole.call->AddPart(std::move(keys));
  return part;
}

// `outer`: where each key of `whole` stands in the client's command. Empty: it is that command.
OpPtr PartWithKeys(const ShardOp& whole, std::span<const uint32_t> keys,
                   const std::vector<uint32_t>& outer) {
  std::vector<uint32_t> in_command;
  in_command.reserve(keys.size());
  for (const uint32_t key : keys) in_command.push_back(outer.empty() ? key : outer[key]);
  OpPtr part = NewPartOfCall(whole, std::move(in_command));
  const SplitArgs args(*whole.command, whole.args);
  args.Cut(keys, &part->args);
  part->AddSlotsOfKeys(keys.size(), [&](size_t i) { return args.Key(keys[i]); });
  if (whole.versions.empty()) return part;
  part->versions.reserve(keys.size());
  for (const uint32_t key : keys) part->versions.push_back(whole.versions[key]);
  return part;
}

std::span<const uint32_t> FirstStep(const SplitArgs& args, std::span<const uint32_t> keys) {
  size_t count = 1;
  for (size_t bytes = args.BytesOf(keys[0]); count < std::min(keys.size(), kKeysOfStep); ++count) {
    bytes += args.BytesOf(keys[count]);
    if (bytes > kBytesOfStep) break;
  }
  return keys.first(count);
}

std::vector<OpPtr> CutKeys(const ShardOp& op, const SlotRoutes& routes,
                           const std::vector<uint32_t>& outer) {
  const SplitArgs args(*op.command, op.args);
  std::map<uint64_t, absl::InlinedVector<uint32_t, 8>> by_group;
  for (uint32_t i = 0; i < args.keys(); ++i) {
    by_group[routes[shard::SlotOf(args.Key(i))].owner.gid].push_back(i);
  }
  std::vector<OpPtr> parts;
  parts.reserve(by_group.size());
  for (const auto& [gid, all] : by_group) {
    std::span<const uint32_t> rest = all;
    for (uint32_t step = 0; !rest.empty(); ++step) {
      const std::span<const uint32_t> keys = op.step() ? FirstStep(args, rest) : rest;
      rest = rest.subspan(keys.size());
      parts.push_back(PartWithKeys(op, keys, outer));
      parts.back()->number += step;
      parts.back()->nth_step += step;
    }
  }
  return parts;
}

std::vector<OpPtr> CutSlots(const ShardOp& op, const SlotRoutes& routes) {
  std::vector<OpPtr> parts;
  std::map<uint64_t, ShardOp*> by_group;
  for (const shard::Slot slot : op.slots) {
    ShardOp*& part = by_group[routes[slot].owner.gid];
    if (part == nullptr) {
      part = parts.emplace_back(NewPartOfCall(op, {})).get();
      part->args = op.args;
    }
    part->slots.push_back(slot);
  }
  return parts;
}

}  // namespace

bool IsWide(const ShardOp& op) {
  return op.splits() && op.writes() && op.database == 0 && KeysOf(op) > kMostKeysAtOnce;
}

bool MayBeAtomic(const ShardOp& op) {
  return op.splits() && !op.command->is(redis::kProxiesOnly) && KeysOf(op) <= kMostKeysAtOnce &&
         op.bytes() <= kMostAtomicBytes;
}

OpPtr NewPart(const ShardOp& whole) {
  auto part = std::make_unique<ShardOp>();
  part->command = whole.command;
  part->resp_version = whole.resp_version;
  part->database = whole.database;
  part->writer = whole.writer;
  part->client = whole.client;
  part->number = whole.number;
  part->nth_step = whole.nth_step;
  return part;
}

std::vector<OpPtr> CutByGroup(ShardOp& op, const SlotRoutes& routes, size_t max_reply_bytes) {
  std::vector<uint32_t> outer;
  if (op.call != nullptr) {
    outer = op.call->keys_of(op.part);
    op.call->Replace(op.part);
  } else {
    const auto keys = static_cast<uint32_t>(op.splits() ? KeysOf(op) : 0);
    op.call = std::make_shared<SplitCall>(*op.command, resp::Version{op.resp_version}, keys,
                                          max_reply_bytes, std::move(op.done));
  }
  return op.splits() ? CutKeys(op, routes, outer) : CutSlots(op, routes);
}

}  // namespace kdb::routing

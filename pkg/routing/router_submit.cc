// From a client's command to ops.
#include <fmt/format.h>

#include <algorithm>
#include <bitset>
#include <charconv>
#include <numeric>
#include <utility>

#include "pkg/base/free_memory.h"
#include "pkg/redis/parse.h"
#include "pkg/routing/router.h"
#include "pkg/shard/database.h"

namespace kdb::routing {
namespace {

constexpr size_t kKeptPositions = 1024;   // from one command to the next
constexpr int kScanSlotShift = 48;        // a SCAN cursor is slot | hash48 (design 2)
constexpr size_t kMostKeysAtOnce = 1000;  // of a write
constexpr size_t kKeysOfStep = 500;       // of one with more

std::string_view KeyAt(std::span<const std::string_view> args, int position) {
  return args[static_cast<size_t>(position)];
}

void Own(std::span<const std::string_view> args, OwnedArgs* out) {
  size_t bytes = 0;
  for (std::string_view arg : args) bytes += arg.size();
  out->Reserve(args.size(), bytes);
  for (std::string_view arg : args) out->Add(arg);
}

// What is no cursor goes to slot 0's owner, which words the error.
uint64_t ParseCursor(std::string_view text) {
  uint64_t cursor = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), cursor);
  return error == std::errc() && end == text.data() + text.size() ? cursor : 0;
}

// The reply to a cursor behind the last key; its options are judged all the same.
std::string ScanEnd(std::span<const std::string_view> args) {
  absl::StatusOr<redis::ScanOptions> options = redis::ParseScan(args);
  if (options.ok()) return "*2\r\n$1\r\n0\r\n*0\r\n";
  return fmt::format("-{}\r\n", std::string(options.status().message()));
}

// SCRIPT LOAD and SCRIPT EXISTS. A group may lack a script anyway, and then gets its text later.
bool FillsOrReadsScriptCache(const redis::Command& command) {
  return command.route == redis::Route::kAllGroups && command.is(redis::kAboutScripts) &&
         (command.is(redis::kLoadsScript) || !redis::Writes(command));
}

// Of `count` keys. Many are sorted by a bit set first: the thread's other clients wait meanwhile.
template <typename KeyOf>
void AddSlots(ShardOp& op, size_t count, KeyOf key_of) {
  constexpr size_t kFew = 100;
  if (count <= kFew) {
    for (size_t i = 0; i < count; ++i) op.AddSlot(shard::SlotOf(key_of(i)));
    return;
  }
  std::bitset<shard::kSlots> slots;
  for (size_t i = 0; i < count; ++i) slots.set(shard::SlotOf(key_of(i)));
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (slots[slot]) op.AddSlot(slot);
  }
}

}  // namespace

OpPtr Router::NewOp(const redis::Command& command, ClientMode mode, ClientRef client) {
  auto op = std::make_unique<ShardOp>();
  op->command = &command;
  op->resp_version = static_cast<uint8_t>(mode.version);
  op->database = mode.database;
  if (mode.user != nullptr) op->user = *mode.user;
  op->client = client.get();
  op->hold = std::move(client);
  op->submitted = clock_.Monotonic();
  op->deadline = op->submitted + options_.deadline;
  return op;
}

void Router::Register(ShardOp& op) {
  if (op.number == 0) {
    op.number = last_number_ + 1;
    last_number_ = op.number + op.args.size();  // leaves numbers for its steps
  }
  deadlines_.Insert(op);
  ++queued_ops_;
  op.accounted = op.cost();
  queued_bytes_ += op.accounted;
  NoteLoad();
  ArmDeadline();
  ArmPublish();
}

void Router::Start(OpPtr op, std::string reply) {
  if (reply.empty()) {
    NoteScripts(*op);
    PlanScripts(*op);
  }
  if (reply.empty() && op->slots.empty() && AnyOwner()) reply = PlaceKeyless(*op);
  Register(*op);
  if (!reply.empty()) return AnswerHere(std::move(op), std::move(reply));
  if (!unparking_) return Route(std::move(op));
  routes_.Park(std::move(op));
  WantUnpark();
}

void Router::Submit(const redis::Command& command, const std::vector<std::string_view>& args,
                    ClientMode mode, ClientOrder& client, ReplyDone done) {
  OpPtr op = NewOp(command, mode, client.state());
  op->done = std::move(done);
  op->skips_abandoned = FillsOrReadsScriptCache(command);
  Own(args, &op->args);
  std::string reply = Place(command, args, mode.database, *op);
  cross_slots_.CountCommand();
  if (op->slots.size() > 1 && command.reach == redis::Reach::kSwap) {
    metrics_.cross_slot_atomic.Increment();
    cross_slots_.CountOneGroup(command.name, /*in_transaction=*/false);
  } else if (op->slots.size() > 1 && !positions_.empty()) {
    const bool apart = command.route == redis::Route::kSplitKeys || redis::PopsKeysApart(command);
    CountCrossSlot(command.name, /*atomic=*/!apart, KeyAt(args, positions_.front()),
                   KeyAt(args, positions_.back()));
  }
  Start(std::move(op), std::move(reply));
}

void Router::SubmitToAll(const redis::Command& command, const std::vector<std::string_view>& args,
                         resp::Version version, ClientOrder* client, RepliesDone done,
                         Coverage coverage) {
  OpPtr op = NewOp(command, version, client == nullptr ? ClientRef() : client->state());
  Own(args, &op->args);
  op->call = std::make_shared<SplitCall>(command, version, std::move(done));
  op->part = op->call->AddPart({});
  op->skips_abandoned = coverage == Coverage::kLiveGroups;
  Start(std::move(op), {});
}

void Router::SubmitToGroup(uint64_t gid, const redis::Command& command,
                           const std::vector<std::string_view>& args, ClientOrder& client,
                           ReplyDone done) {
  OpPtr op = NewOp(command, resp::Version::kResp2, client.state());
  op->done = std::move(done);
  Own(args, &op->args);
  op->gid = gid;
  Register(*op);
  Dispatch(std::move(op));
}

void Router::SubmitToLeader(uint64_t gid, const redis::Command& command,
                            const std::vector<std::string_view>& args, ReplyDone done) {
  OpPtr op = NewOp(command, resp::Version::kResp2, ClientRef());
  op->done = std::move(done);
  Own(args, &op->args);
  op->gid = gid;
  Register(*op);
  // A session that is made anew for a retired group has to learn that.
  if (table_ != nullptr && std::ranges::binary_search(table_->catalog().retired(), gid)) {
    GroupOf(gid).session->Retire();
  }
  if (!GroupOf(gid).serves) GroupOf(gid).session->CloseWhenIdle();
  Dispatch(std::move(op));
}

void Router::AddDatabases(redis::DatabaseSet databases, ShardOp& op) {
  for (shard::Slot slot = 0; databases[0] && slot < shard::kSlots; ++slot) op.AddSlot(slot);
  for (uint8_t database = 1; databases.any() && database < redis::kDatabases; ++database) {
    if (databases[database]) op.AddSlot(shard::SlotOfDatabase(database));
  }
}

std::string Router::Place(const redis::Command& command, ArgSpan args, uint8_t database,
                          ShardOp& op) {
  const redis::DatabaseSet whole = redis::WholeDatabases(command, args, database);
  op.whole_database |= whole.any() || command.is(redis::kChangesFunctions);
  switch (command.route) {
    case redis::Route::kSingle:
    case redis::Route::kSplitKeys: {
      std::string error = FindKeys(command, args);
      if (database == 0 && command.reach == redis::Reach::kSelected) {
        AddSlots(op, positions_.size(), [&](size_t i) { return KeyAt(args, positions_[i]); });
      } else {
        redis::ForEachKey(
            command, args, positions_, database,
            [&op](std::string_view key, uint8_t in) { op.AddSlot(shard::SlotOf(key, in)); });
        AddDatabases(whole, op);
      }
      // A script without keys, or a command with bad arguments. FUNCTION always runs at slot 0.
      if (positions_.empty() && whole.none()) {
        op.AddSlot(command.is(redis::kAboutFunctions) ? 0 : shard::SlotOfDatabase(database));
      }
      return error;
    }
    case redis::Route::kScan:
    case redis::Route::kAllGroups:
      positions_.clear();
      if (!whole[0]) AddDatabases(whole, op);  // the slots of database 0 depend on the owners
      return {};
    case redis::Route::kProxy:
    case redis::Route::kCatalog:
      break;
  }
  return NotForShardsReply(command.name);
}

std::string Router::FindKeys(const redis::Command& command, ArgSpan args) {
  if (positions_.capacity() > kKeptPositions) FreeCapacity(positions_);
  redis::KeyPositions(command, args, &positions_);
  // Only what may create a key is refused: whatever is there can be read and deleted.
  const bool creates = (command.flags & redis::kDenyOom) != 0 || command.is(redis::kCreatesKey);
  if (!creates) return {};
  for (int position : positions_) {
    const size_t bytes = KeyAt(args, position).size();
    if (bytes > options_.max_key_bytes) return LongKeyReply(bytes, options_.max_key_bytes);
  }
  return {};
}

void Router::CountCrossSlot(std::string_view name, bool atomic, std::string_view first_key,
                            std::string_view last_key) {
  (atomic ? metrics_.cross_slot_atomic : metrics_.cross_slot_split).Increment();
  CrossSlotTally::Row& row = cross_slots_.Count(name, atomic);
  row.Sample(first_key);
  row.Sample(last_key);
}

std::string Router::PlaceKeyless(ShardOp& op) {
  if (op.command->route == redis::Route::kScan) return PlaceCursor(op);
  op.slots.reserve(shard::kSlots);
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (routes_[slot].owner.gid != 0) op.slots.push_back(slot);
  }
  return {};
}

// A cursor whose slot nobody owns goes on at the next slot that has an owner: there is nothing
// between.
std::string Router::PlaceCursor(ShardOp& op) {
  std::vector<std::string_view> args;
  op.args.Views(&args);
  if (args.size() < 2) return kScanArityReply;
  const uint64_t cursor = ParseCursor(args[1]);
  uint64_t slot = cursor >> kScanSlotShift;
  while (slot < shard::kSlots && routes_[static_cast<shard::Slot>(slot)].owner.gid == 0) ++slot;
  if (slot >= shard::kSlots) return ScanEnd(args);
  if (slot != cursor >> kScanSlotShift) {
    const std::string next = std::to_string(slot << kScanSlotShift);
    args[1] = next;
    OwnedArgs moved;
    Own(args, &moved);
    op.args = std::move(moved);
  }
  op.slots.push_back(static_cast<shard::Slot>(slot));
  return {};
}

// --- Parts.

void Router::Divide(ShardOp& op, size_t keys) {
  if (op.call != nullptr) return op.call->Replace(op.part);
  op.call = std::make_shared<SplitCall>(*op.command, resp::Version{op.resp_version},
                                        static_cast<uint32_t>(keys), options_.max_reply_bytes,
                                        std::move(op.done));
}

OpPtr Router::NewPart(const ShardOp& whole, std::vector<uint32_t> keys) {
  OpPtr part =
      NewOp(*whole.command, {resp::Version{whole.resp_version}, whole.database}, whole.hold);
  part->number = whole.number;
  part->submitted = whole.submitted;
  part->deadline = whole.deadline;
  part->call = whole.call;
  part->part = whole.call->AddPart(std::move(keys));
  return part;
}

bool Router::IsWide(const ShardOp& op) {
  return op.command->route == redis::Route::kSplitKeys && op.writes() && op.database == 0 &&
         SplitArgs(*op.command, op.args).keys() > kMostKeysAtOnce;
}

OpPtr Router::CutPart(const ShardOp& whole, std::span<const uint32_t> keys,
                      const std::vector<uint32_t>& outer) {
  std::vector<uint32_t> in_command;
  in_command.reserve(keys.size());
  for (uint32_t key : keys) in_command.push_back(outer[key]);
  OpPtr part = NewPart(whole, std::move(in_command));
  const SplitArgs args(*whole.command, whole.args);
  args.Cut(keys, &part->args);
  AddSlots(*part, keys.size(), [&](size_t i) { return args.Key(keys[i]); });
  return part;
}

void Router::Split(OpPtr op) {
  const SplitArgs args(*op->command, op->args);
  std::map<uint64_t, std::vector<uint32_t>> by_group;
  for (uint32_t i = 0; i < args.keys(); ++i) {
    by_group[routes_[shard::SlotOf(args.Key(i))].owner.gid].push_back(i);
  }
  // Where the keys stand in the client's command.
  std::vector<uint32_t> outer(args.keys());
  std::iota(outer.begin(), outer.end(), 0);
  if (op->call != nullptr) outer = op->call->keys_of(op->part);
  Divide(*op, args.keys());
  std::vector<OpPtr> parts;
  for (const auto& [gid, all] : by_group) {
    const size_t most = op->writes() && all.size() > kMostKeysAtOnce ? kKeysOfStep : all.size();
    for (size_t at = 0; at < all.size(); at += most) {
      const auto keys = std::span(all).subspan(at, std::min(most, all.size() - at));
      parts.push_back(CutPart(*op, keys, outer));
      parts.back()->step = op->step || keys.size() < all.size();
      parts.back()->number += at / most;
    }
  }
  Release(std::move(op));
  for (OpPtr& part : parts) {
    Register(*part);
    Route(std::move(part));
  }
}

// The cut goes by owner alone. A group of an earlier release covers all of its slots, whichever a
// part names. It never gets a second part, because no slot moves to it or from it.
void Router::FanOut(OpPtr op) {
  Divide(*op, 0);
  std::map<uint64_t, OpPtr> parts;
  for (shard::Slot slot : op->slots) {
    OpPtr& part = parts[routes_[slot].owner.gid];
    if (part == nullptr) {
      part = NewPart(*op, {});
      part->args = op->args;
    }
    part->slots.push_back(slot);
  }
  Release(std::move(op));
  for (auto& [gid, part] : parts) {
    Register(*part);
    Route(std::move(part));
  }
}

}  // namespace kdb::routing

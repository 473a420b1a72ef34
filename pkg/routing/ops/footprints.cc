#include "pkg/routing/ops/footprints.h"

#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/routing/scripts/op_scripts.h"

namespace kdb::routing {
namespace {

// If a push waited for these, a bulk load of lists would take a round trip for each change of
// group.
bool PushesMayPass(const redis::Command& command) {
  const bool trims = command.keys[0].flags == (redis::kRW | redis::kDelete) &&
                     (command.is(redis::kWorksAtEnds) || command.is(redis::kRemovesInSteps));
  if (trims || command.is(redis::kExpiresKey)) return true;
  const bool has_one_key = command.keys[1].flags == 0 && !command.is(redis::kCopiesInSteps);
  return command.is(redis::kPushes) && has_one_key;
}

void AddCommand(const redis::Command& command, uint8_t database, Footprint& footprint) {
  footprint.announces |= command.is(redis::kPushes) || command.is(redis::kNamesChannels);
  footprint.deletes |=
      command.is(redis::kDeletes) &&
      !((command.categories & redis::acl::kKeyspace) == 0 && KDB_MUTANT(ack_passes_write));
  // Each part of SCRIPT FLUSH empties its whole group, whichever slots it names.
  footprint.any_slot |= command.is(redis::kFlushesScripts);
  footprint.any_slot |=
      database == 0 && (command.route == redis::Route::kScan || command.is(redis::kDerivesKeys));
}

}  // namespace

void CompleteFootprint(ShardOp& op, ScriptTexts* texts) {
  op.modifies = op.writes();
  op.stores = op.modifies && !PushesMayPass(*op.command);
  size_t place = 0;
  bool any_script = false, all_proven = true;
  op.ForEachCommand([&](const redis::Command& command, const OwnedArgs& args, uint8_t database) {
    AddCommand(command, database, op);
    ScriptTexts::Text text = texts == nullptr ? nullptr : NoteScript(*texts, command, args);
    if (redis::IsEval(command)) {
      const auto proof = text == nullptr ? script::TextFootprint() : text->footprint;
      const bool bounded = proof.named_keys || (database != 0 && proof.own_database);
      op.any_slot |= !bounded && !KDB_MUTANT(script_has_named_slots);
      op.announces |= proof.announces && redis::Writes(command);
      op.deletes |= proof.deletes && redis::Writes(command);
      any_script = true;
      all_proven &= proof.named_keys;
    }
    if (text != nullptr && command.is(redis::kByDigest)) {
      op.script_texts.emplace_back(place, std::move(text));
    }
    ++place;
  });
  op.any_slot |= op.slots.size() == shard::kSlots;
  op.announces &= !KDB_MUTANT(push_passes_data);
  op.deletes &= !KDB_MUTANT(delete_passes_write);
  if (any_script && all_proven && !op.any_slot && op.reach == Reach::kAny) {
    op.reach = Reach::kProven;
  }
}

}  // namespace kdb::routing

// The scripts of an op: their texts, and their ids in ScriptHints.
#pragma once

#include <cstdint>
#include <string_view>

#include "pkg/routing/script_texts.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Applies a command to `texts`. Returns the script that it runs, if that is known.
ScriptTexts::Text NoteScript(ScriptTexts& texts, const redis::Command& command,
                             const OwnedArgs& args);
// Forgets the op's script if this reply says that it does not compile.
void NoteScriptError(ScriptTexts& texts, const ShardOp& op, std::string_view reply);
// Replaces the digests of the op's scripts by their texts, where the proxy has them.
void AddScriptTexts(ShardOp& op);

// Identifies the op's scripts by their texts, digests or names. 0: it has none.
uint64_t ScriptIdOf(const ShardOp& op);
// The same script may serve one queue with a hash tag, and another without. So this id also
// depends on the slot of an op that names only one.
uint64_t ScriptUseOf(const ShardOp& op);

}  // namespace kdb::routing

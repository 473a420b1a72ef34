// Tells which commands add to the changes that a slot migration has to send.
#pragma once

#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/command.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

// A flush only shortens the move, and the other commands for all groups change no slot.
inline bool ChangesRecords(const wire::CommandArgs& args) {
  const redis::Command* command = nullptr;
  return exec::ResolveOnShard(args, &command).ok() && redis::Writes(*command) &&
         command->route != redis::Route::kAllGroups;
}

}  // namespace kdb::kv

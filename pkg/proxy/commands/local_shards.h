// Asking every shard group, or meta, from a local command.
#pragma once

#include <chrono>

#include "pkg/base/executor.h"
#include "pkg/proxy/catalog_admin.h"
#include "pkg/routing/router.h"

namespace kdb::proxy {

// INFO is what clients and tools ask first and often: it must not take as long as a command may
// that waits for an election.
inline constexpr std::chrono::milliseconds kShardsPatience{500};

// LocalCall::AskShards. Not thread-safe: on the router's executor.
void AskAllShards(routing::Router& router, Executor& executor, const redis::Command& command,
                  const std::vector<std::string_view>& args, routing::RepliesDone done);
// LocalCall::AskDatabase, on the same executor.
void AskDatabase(routing::Router& router, Executor& executor, const redis::Command& command,
                 uint8_t database, routing::RepliesDone done);
// LocalCall::AskMeta. `done` is called on `executor`, from which this is called.
void AskMeta(CatalogAdmin& catalog, Executor& executor, CatalogAdmin::QueryDone done);

}  // namespace kdb::proxy

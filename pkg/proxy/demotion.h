// Says what a proxy refuses while its cluster is demoted, or a standby. Shard groups refuse the
// data commands too, so a proxy with an old catalog is safe.
#pragma once

#include <string_view>

#include "pkg/proxy/commands/local_command.h"
#include "pkg/redis/command.h"
#include "proto/catalog.pb.h"

namespace kdb::proxy {

// Returns the error reply of a cluster that serves no clients; empty: it serves. Once a promotion
// has fixed its point, commands wait for their slots instead.
std::string_view RefusalOf(const catalog::Catalog& catalog);

// True for data commands, pub/sub and PING, which tells a pool that the connection is of no use.
// Handshakes and the commands of operators go on.
bool IsRefusedWhileDemoted(const redis::Command& command);

// Whether the client relies on messages or invalidations. The successor's would never reach it.
bool AwaitsPushes(const ClientInfo& client);

}  // namespace kdb::proxy

#include "pkg/acl/absent_commands.h"

#include <algorithm>

#include "pkg/acl/selector.h"

namespace kdb::acl {
namespace {

constexpr std::string_view kAbsentNames =
    "acl|load bgrewriteaof bgsave cluster|addslots cluster|addslotsrange cluster|bumpepoch "
    "cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover "
    "cluster|flushslots cluster|forget cluster|links cluster|meet cluster|myshardid "
    "cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot "
    "config|rewrite debug failover lastsave latency|doctor latency|graph lolwut memory|doctor "
    "memory|malloc-stats memory|purge memory|stats migrate module|load module|loadex module|unload "
    "pfdebug pfselftest psync replconf replicaof restore-asking save script|debug shutdown slaveof "
    "sync ";

}  // namespace

bool IsAbsentCommand(std::string_view name) {
  const std::string_view container = name.substr(0, name.find('|'));
  return std::ranges::any_of(SplitRules(kAbsentNames), [&](std::string_view absent) {
    return absent == name || absent == container;
  });
}

}  // namespace kdb::acl

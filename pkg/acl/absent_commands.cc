#include "pkg/acl/absent_commands.h"

#include <algorithm>

#include "pkg/acl/selector.h"
#include "pkg/redis/command.h"

namespace kdb::acl {
namespace {

constexpr std::string_view kAbsentNames =
    // Redis 7.4, and Redis Stack
    "acl|load bgrewriteaof bgsave cluster|addslots cluster|addslotsrange cluster|bumpepoch "
    "cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover "
    "cluster|flushslots cluster|forget cluster|links cluster|meet cluster|myshardid "
    "cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot "
    "config|rewrite debug failover latency|doctor latency|graph lolwut memory|doctor "
    "memory|malloc-stats memory|purge memory|stats migrate module|load module|loadex module|unload "
    "pfdebug pfselftest psync replconf replicaof restore-asking save script|debug shutdown slaveof "
    "sync tfcall tfcallasync tfunction "
    // Redis 8
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget "
    "armset arnext arop arring arscan arseek arset cluster|migration "
    "cluster|syncslots trimslots vadd vcard vdim vemb vgetattr vinfo "
    "vismember vlinks vrandmember vrange vrem vsetattr vsim xidmprecord "
    // Valkey 9
    "client|capa client|import-source cluster|cancelslotmigrations cluster|flushslot "
    "cluster|getslotmigrations cluster|migrateslots clusterscan commandlog script|show";

// Stored users may deny these. So a command that is added later needs its category too.
constexpr std::string_view kAbsentCategories =
    "array bloom cms cuckoo search tdigest timeseries topk";

}  // namespace

// The commands of modules have a dot, as in FT.SEARCH. We have those of RedisJSON.
bool IsAbsentCommand(std::string_view name) {
  const std::string_view container = name.substr(0, name.find('|'));
  const size_t dot = container.find('.');
  if (dot != container.npos) {
    return dot > 0 && dot + 1 < container.size() && redis::FindByFullName(name) == nullptr;
  }
  return std::ranges::any_of(SplitRules(kAbsentNames), [&](std::string_view absent) {
    return absent == name || absent == container;
  });
}

bool IsAbsentCategory(std::string_view name) {
  const std::vector<std::string_view> absent = SplitRules(kAbsentCategories);
  return std::ranges::find(absent, name) != absent.end();
}

}  // namespace kdb::acl

#include "pkg/proxy/demotion.h"

#include "pkg/proxy/session/transaction.h"
#include "pkg/redis/demoted.h"
#include "pkg/redis/ping.h"

namespace kdb::proxy {

std::string_view RefusalOf(const catalog::Catalog& catalog) {
  if (catalog.has_demotion()) return redis::kDemotedReply;
  if (!catalog.has_standby() || catalog.standby().point_ms() != 0) return {};
  return "-READONLY this cluster is a standby, and serves neither reads nor writes until its "
         "promotion\r\n";
}

// MULTI is accepted. Otherwise its commands would run one by one if an undo came in between.
bool IsRefusedWhileDemoted(const redis::Command& command) {
  if (Transaction::Handles(command)) {
    return Transaction::IsExec(command) || Transaction::IsWatch(command);
  }
  if ((command.flags & redis::kPubSub) != 0 || redis::IsPing(command)) return true;
  return command.route != redis::Route::kProxy && command.route != redis::Route::kCatalog;
}

bool AwaitsPushes(const ClientInfo& client) {
  return client.subscribed() || client.tracking.on || client.redirect_target;
}

}  // namespace kdb::proxy

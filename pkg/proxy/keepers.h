// Each shard group stores its own copy of some settings and of the function libraries. The keepers
// give those to a group that lacks them.
#pragma once

#include "pkg/base/clock.h"
#include "pkg/proxy/events_keeper.h"
#include "pkg/proxy/function_copies.h"
#include "pkg/redis/producer_defaults.h"
#include "pkg/routing/router.h"
#include "pkg/shard/slot_table.h"

namespace kdb::proxy {

// Runs on the router's executor. A proxy has one, on its first thread.
class Keepers {
 public:
  explicit Keepers(routing::Router& router)
      : events_(router), idmp_(router, redis::kKdbIdmp, redis::kKdbSetIdmp), functions_(router) {}

  void SetCatalog(const shard::SlotTable& table) {
    events_.SetCatalog(table);
    idmp_.SetCatalog(table);
    functions_.SetCatalog(table);
  }

  // Call it several times a second.
  void Turn(Clock::Duration now) {
    events_.Turn(now);
    idmp_.Turn(now);
    functions_.Turn(now);
  }

  // Sends no more, so that the router becomes idle.
  void Stop() {
    events_.Stop();
    idmp_.Stop();
    functions_.Stop();
  }

 private:
  EventsKeeper events_;
  EventsKeeper idmp_;
  FunctionKeeper functions_;
};

}  // namespace kdb::proxy

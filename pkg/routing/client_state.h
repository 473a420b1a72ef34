// Holds a router's state for one client. It lives as long as the client's handle or one of its ops.
#pragma once

#include <cstdint>

#include "pkg/routing/client_handle.h"
#include "pkg/routing/order/client_order.h"

namespace kdb::routing {

struct ClientState {
  uint32_t references = 0;
  bool gone = false;
  bool withdrawn = false;
  bool woken = false;  // OpPlaces has it in its list
  Clock::Duration deadline = ClientHandle::kNoDeadline;
  Clock::Duration advanced_at{};  // when its oldest op last got a group's reply
  uint64_t last_turn = 0;  // the last of the router's deferrals in which its op used up an entry
  ScriptKeysListener script_keys;  // may be null
  ClientOrder order;
};

}  // namespace kdb::routing

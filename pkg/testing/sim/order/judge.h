// Looks for one order of all calls that explains their replies and keeps the rules in README.md.
#pragma once

#include "pkg/testing/sim/order/history.h"

namespace kdb::order {

// Adds its findings to the history. The last calls must have read every log, after all writes.
void Judge(History& history);

}  // namespace kdb::order

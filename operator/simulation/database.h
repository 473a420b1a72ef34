// Lets the operator call the simulation's servers.
#pragma once

#include <functional>
#include <memory>

#include "operator/simulation/servers.h"
#include "operator/tasks/database.h"

namespace kdb::simulation {

// `may_write` runs before every change. If it returns false, the call fails and changes nothing.
std::unique_ptr<tasks::Database> OpenDatabase(Servers& servers, std::function<bool()> may_write);

}  // namespace kdb::simulation

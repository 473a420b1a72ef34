// Exports a server's settings as the metric kdb_setting_info, which `kdbctl report` collects.
#pragma once

#include "pkg/config/settings.h"
#include "pkg/obs/metrics.h"

namespace kdb::process {

// Adds one series for each setting, with its current value. The admin port has no password, so a
// setting must never hold a secret; it names a file instead.
void ExportSettings(const config::Settings& settings, obs::Registry& registry);

}  // namespace kdb::process

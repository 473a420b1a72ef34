#include "cmd/process/settings_metric.h"

#include "pkg/base/text.h"

namespace kdb::process {

void ExportSettings(const config::Settings& settings, obs::Registry& registry) {
  for (const auto& [name, value] : settings.Values()) {
    // Prometheus refuses the whole page if a label is not UTF-8.
    const obs::Labels labels{{"setting", name}, {"value", IsUtf8(value) ? value : "(not UTF-8)"}};
    registry.AddGauge("kdb_setting_info", "1, with a setting and its value at start", labels)
        .Set(1);
  }
}

}  // namespace kdb::process

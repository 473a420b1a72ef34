#include "operator/resources/metrics_text.h"

#include <string>

#include "absl/strings/numbers.h"
#include "pkg/base/text.h"

namespace kdb::resources {

std::optional<double> SampleOf(std::string_view metrics, std::string_view series, double limit) {
  for (std::string_view line : LinesOf(metrics)) {
    if (!line.starts_with(series)) continue;
    line.remove_prefix(series.size());
    if (line.starts_with('{')) line.remove_prefix(line.rfind('}') + 1);
    if (!line.starts_with(' ')) continue;
    line = Trim(line);
    double value = 0;
    // A timestamp may follow the value.
    const bool parsed = absl::SimpleAtod(std::string(line.substr(0, line.find(' '))), &value);
    return parsed && value >= 0 && value < limit ? std::optional(value) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace kdb::resources

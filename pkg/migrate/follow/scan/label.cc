#include "pkg/migrate/follow/scan/label.h"

#include <fmt/format.h>

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace kdb::migrate::follow {

std::optional<Label> Label::Of(const Mark& mark) {
  if (mark.positions.size() != 1) return std::nullopt;
  const std::vector<std::string> parts = absl::StrSplit(mark.positions[0].history, ':');
  Label label;
  if (parts.size() != 3 || parts[0] != "scan" || !absl::SimpleAtoi(parts[1], &label.chosen) ||
      !absl::SimpleAtoi(parts[2], &label.servers)) {
    return std::nullopt;
  }
  return label;
}

std::string Label::text() const { return fmt::format("scan:{}:{}", chosen, servers); }

}  // namespace kdb::migrate::follow

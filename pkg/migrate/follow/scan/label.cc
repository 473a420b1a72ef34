#include "pkg/migrate/follow/scan/label.h"

#include <fmt/format.h>

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace kdb::migrate::follow {
namespace {

constexpr char kLabelPrefix[] = "scan";

}  // namespace

std::optional<Label> Label::Of(const Mark& mark) {
  if (mark.positions.size() != 1) return std::nullopt;
  const std::vector<std::string> parts = absl::StrSplit(mark.positions[0].history, ':');
  Label label;
  if (parts.size() != 3 || parts[0] != kLabelPrefix || !absl::SimpleAtoi(parts[1], &label.chosen) ||
      !absl::SimpleAtoi(parts[2], &label.servers)) {
    return std::nullopt;
  }
  return label;
}

std::string Label::text() const { return fmt::format("{}:{}:{}", kLabelPrefix, chosen, servers); }

}  // namespace kdb::migrate::follow

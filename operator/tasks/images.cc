#include "operator/tasks/images.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace kdb::tasks {
namespace {

std::optional<std::pair<int, int>> MajorAndMinor(std::string_view tag, size_t least_numbers) {
  if (tag.starts_with('v')) tag.remove_prefix(1);
  const std::string numbers(tag.substr(0, tag.find_first_of("-_")));
  const std::vector<std::string> parts = absl::StrSplit(numbers, '.');
  std::pair version(0, 0);
  const bool parsed = parts.size() >= std::max<size_t>(least_numbers, 2) &&
                      absl::SimpleAtoi(parts[0], &version.first) &&
                      absl::SimpleAtoi(parts[1], &version.second);
  return parsed ? std::optional(version) : std::nullopt;
}

std::optional<std::pair<int, int>> VersionInTag(const std::string& image, size_t least_numbers) {
  const std::string name = image.substr(0, image.find('@'));
  const size_t colon = name.find_last_of(":/");
  if (colon == name.npos || name[colon] != ':') return std::nullopt;
  return MajorAndMinor(name.substr(colon + 1), least_numbers);
}

}  // namespace

bool IsTaggedBefore(const std::string& image, std::string_view release, size_t least_numbers) {
  const auto version = VersionInTag(image, least_numbers);
  return version && version < MajorAndMinor(release, least_numbers);
}

bool IsTaggedSince(const std::string& image, std::string_view release) {
  return VersionInTag(image, 2) && !IsTaggedBefore(image, release);
}

}  // namespace kdb::tasks

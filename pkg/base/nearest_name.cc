#include "pkg/base/nearest_name.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"

namespace kdb {
namespace {

constexpr size_t kLongestTypedName = 64;
constexpr size_t kShortestNamePart = 3;

std::string BareName(std::string_view name) {
  name.remove_prefix(std::min(name.find_first_not_of('-'), name.size()));
  return absl::AsciiStrToLower(std::string(name));
}

// Counts insertions, deletions, replacements, and swaps of two adjacent letters.
size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector edits(a.size() + 1, std::vector<size_t>(b.size() + 1));
  for (size_t i = 0; i <= a.size(); ++i) {
    for (size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        edits[i][j] = i + j;
        continue;
      }
      const size_t replaced = edits[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      edits[i][j] = std::min({replaced, edits[i - 1][j] + 1, edits[i][j - 1] + 1});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        edits[i][j] = std::min(edits[i][j], edits[i - 2][j - 2] + 1);
      }
    }
  }
  return edits.back().back();
}

}  // namespace

std::string DidYouMean(std::string_view typed, const std::vector<std::string>& names) {
  const std::string word = BareName(typed);
  if (word.size() > kLongestTypedName) return "";
  std::string suggestion;
  size_t least = SIZE_MAX;
  for (const std::string& name : names) {
    const std::string bare = BareName(name);
    const size_t distance = EditDistance(word, bare);
    const bool is_part = std::min(word.size(), bare.size()) >= kShortestNamePart &&
                         (bare.find(word) != bare.npos || word.starts_with(bare));
    if (distance < least && (is_part || 3 * distance <= std::max(word.size(), bare.size()))) {
      least = distance;
      suggestion = " (did you mean " + name + "?)";
    }
  }
  return suggestion;
}

}  // namespace kdb

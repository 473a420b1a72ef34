#include "pkg/backup/store/store.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "fmt/format.h"

namespace kdb::store {
namespace {

// These leave room within a file name of 255 bytes, and for a prefix within S3's 1024.
constexpr size_t kMaxPartBytes = 200;
constexpr size_t kMaxNameBytes = 512;

bool IsPart(std::string_view part) {
  const auto allowed = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
  };
  return !part.empty() && part.size() <= kMaxPartBytes && part.front() != '.' &&
         std::ranges::all_of(part, allowed);
}

}  // namespace

absl::Status CheckName(std::string_view name) {
  bool valid = name.size() <= kMaxNameBytes;
  for (size_t begin = 0; valid && begin <= name.size();) {
    const size_t end = std::min(name.find('/', begin), name.size());
    valid = IsPart(name.substr(begin, end - begin));
    begin = end + 1;
  }
  if (valid) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("\"{}\" is not a valid name in a store",
                  absl::CHexEscape(std::string(name.substr(0, kMaxNameBytes)))));
}

absl::Status Store::ListSome(std::string_view folder, const Selection& selection, Visitor visit) {
  return List(folder, [&](const Object& object) {
    const std::string_view name = std::string_view(object.name).substr(folder.size() + 1);
    return selection.Has(name) ? visit(object) : absl::OkStatus();
  });
}

}  // namespace kdb::store

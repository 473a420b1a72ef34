#include "pkg/acl/acl_file.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/redis/ascii.h"

namespace kdb::acl {
namespace {

absl::StatusOr<NamedUser> ParseUserLine(Args words) {
  if (words.size() < 2 || !redis::EqualsIgnoreCase(words[0], "user")) {
    return absl::InvalidArgumentError("it should begin with the word 'user' and a name");
  }
  KDB_RETURN_IF_ERROR(CheckUserName(words[1]));
  NamedUser named{std::string(words[1]), User()};
  KDB_RETURN_IF_ERROR(named.user.Apply(words.subspan(2)));
  return named;
}

}  // namespace

absl::StatusOr<std::vector<NamedUser>> ParseAclFile(std::string_view content) {
  KDB_ASSIGN_OR_RETURN(const std::string_view text, TextOf(content));
  std::vector<NamedUser> users;
  std::map<std::string, size_t> lines;  // by name
  size_t number = 0;
  for (const std::string_view line : LinesOf(text)) {
    ++number;
    const std::vector<std::string_view> words = SplitRules(line);
    if (words.empty() || words[0].starts_with('#')) continue;
    absl::StatusOr<NamedUser> named = ParseUserLine(words);
    if (!named.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("line {}: {}", number, std::string(named.status().message())));
    }
    if (const auto [first, is_new] = lines.emplace(named->name, number); !is_new) {
      return absl::InvalidArgumentError(
          fmt::format("line {}: line {} already has this user", number, first->second));
    }
    users.push_back(*std::move(named));
  }
  return users;
}

}  // namespace kdb::acl

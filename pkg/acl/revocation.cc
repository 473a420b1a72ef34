#include "pkg/acl/revocation.h"

#include <algorithm>

namespace kdb::acl {
namespace {

bool KeepsLogins(const User& before, const User& after) {
  const bool had_file = before.mark() == FileMark::kUsesFile;
  const bool had_login = had_file || before.nopass() || !before.hashes().empty();
  if (!before.enabled() || !had_login) return true;
  if (!after.enabled()) return false;
  if (after.nopass()) return true;
  if (had_file) return after.mark() == FileMark::kUsesFile;
  return !before.nopass() && std::ranges::all_of(before.hashes(), [&after](const auto& hash) {
    return after.Accepts(hash);
  });
}

// Rules append selectors, so it is enough to compare those at the same place.
bool KeepsPermissions(const User& before, const User& after) {
  if (after.unrestricted()) return true;
  const std::vector<Selector>& had = before.selectors();
  const std::vector<Selector>& has = after.selectors();
  for (size_t i = 0; i < had.size(); ++i) {
    if (!has[i < has.size() ? i : 0].Includes(had[i])) return false;
  }
  return true;
}

}  // namespace

bool Revokes(const User& before, const User& after) {
  return !KeepsLogins(before, after) || !KeepsPermissions(before, after);
}

}  // namespace kdb::acl

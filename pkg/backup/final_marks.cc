#include "pkg/backup/final_marks.h"

#include <algorithm>

#include "pkg/backup/marks.h"

namespace kdb::backup {

bool HasClosedGroup(const backuppb::Mark& mark, uint64_t demotion) {
  return std::ranges::any_of(mark.groups(), [demotion](const backuppb::GroupMark& group) {
    return !group.stale() && group.closed_for() == demotion;
  });
}

bool FallsShortOfFinal(const backuppb::Mark& first, const backuppb::Mark& later) {
  if (!first.has_demotion()) return false;
  const catalog::Demotion& demotion = first.demotion();
  if (later.demotion().index() != demotion.index()) return HasClosedGroup(later, demotion.index());
  return later.demotion().successor() != demotion.successor() ||
         SuppliersOf(later) != SuppliersOf(first);
}

}  // namespace kdb::backup

// Compares the marks of a demoted cluster. Its first final mark has every acknowledged write, but a
// quorum-loss recovery can take some of them from later marks (FORMAT.md).
#pragma once

#include <cstdint>

#include "proto/backup_format.pb.h"

namespace kdb::backup {

// Whether a group that has answered is closed for the demotion with this index.
bool HasClosedGroup(const backuppb::Mark& mark, uint64_t demotion);

// Whether `first` is final, and `later` is of the same demotion but cannot stand for `first`: it is
// not final, names another successor, or has slots in other groups.
bool FallsShortOfFinal(const backuppb::Mark& first, const backuppb::Mark& later);

}  // namespace kdb::backup

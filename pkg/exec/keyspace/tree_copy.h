// Copies the pages of a tree into a new generation, at once or in steps.
#pragma once

#include <string>
#include <string_view>

#include "pkg/exec/keyspace/garbage.h"
#include "pkg/exec/work.h"

namespace kdb::exec {

// Copies more pages of a head's payload, until the step is full (steps.h). Returns the copy's
// payload, or an empty string if pages are left. It may throw an Interruption.
//
// In steps, a page is written after all pages below it. So the part that is done is a list of whole
// subtrees, which can become garbage at any time. `*done` has that list, and is empty in the first
// call.
std::string CopyTree(Work& work, Partition from, Partition to, std::string_view payload,
                     Garbage* done);

}  // namespace kdb::exec

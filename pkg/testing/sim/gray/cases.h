// Chooses the lasting fault of a seed.
#pragma once

#include <optional>

#include "pkg/testing/sim/scenario.h"

namespace kdb::sim {

// Turns `gray` on, and replaces the settings that such a run depends on. Consecutive seeds take all
// cases in turn, or all cases of `course`.
Scenario WithGrayCase(Scenario scenario, std::optional<Course> course);

}  // namespace kdb::sim

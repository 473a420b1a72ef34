// Checks a rescue before it changes anything, and predicts what it will do.
#pragma once

#include <utility>

#include "pkg/backup/rescue/rescue.h"
#include "pkg/backup/rescue/sources.h"

namespace kdb::backup {

struct CheckedRescue {
  catalog::Catalog catalog;  // as it is now
  catalog::Rescue plan;      // the report, if `ended`
  bool ended = false;
};

// Afterwards `survey` knows the store, and `sources` has read the copies. Errors are those of
// PlanRescue.
absl::StatusOr<CheckedRescue> CheckRescue(const RescueParts& parts, const RescueOptions& options,
                                          RescueSurvey& survey, Sources& sources);

// Whether any copy could replace the group's recorded one. Once slots are planned, the choice
// stays, so that they all come from one moment.
bool MayChoose(const catalog::Rescue& rescue, const catalog::LostGroup& lost,
               const RescueOptions& options);
// Whether `best` shall replace it.
bool ReplacesChoice(const catalog::Rescue& rescue, const catalog::LostGroup& lost,
                    const catalog::Copy& best, const RescueOptions& options);

inline bool IsNewer(const catalog::Copy& copy, const catalog::Copy& other) {
  return std::pair(copy.term(), copy.index()) > std::pair(other.term(), other.index());
}

}  // namespace kdb::backup

// Checks a rescue before it changes anything, and predicts what it will do.
#pragma once

#include "pkg/backup/rescue/rescue.h"
#include "pkg/backup/rescue/survey.h"

namespace kdb::backup {

struct CheckedRescue {
  catalog::Catalog catalog;  // as it is now
  catalog::Rescue plan;      // the report, if `ended`
  bool ended = false;
};

// Has the survey read the store. Errors are those of PlanRescue.
absl::StatusOr<CheckedRescue> CheckRescue(const RescueParts& parts, const RescueOptions& options,
                                          RescueSurvey& survey);

// FAILED_PRECONDITION: the parts have slots that nobody has, and the options do not accept that.
absl::Status CheckEmptySlots(std::span<const catalog::RescuedSlots> parts,
                             const RescueOptions& options);

// Whether the rescue shall choose this group's copy now.
inline bool NeedsChoice(const catalog::LostGroup& lost, const RescueOptions& options) {
  return lost.copy().kind() == catalog::Copy::NONE || options.choose_again;
}

}  // namespace kdb::backup

// The states from which a rescue fills slots. Each is fetched when it is first needed, and stays in
// a scratch directory of its own.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "pkg/backup/rescue/survey.h"

namespace kdb::backup {

// Not thread-safe. A pointer stays valid until the same source is asked for again.
class Sources {
 public:
  struct State {
    ReplayOptions options;
    std::string version;  // tells whether it is still the state that is wanted
    std::unique_ptr<ReplayedGroup> group = nullptr;
    bool settled = false;  // its open loans have their outcomes
    // A command across groups that began at this log time may be missing.
    int64_t undecided_since_ms = INT64_MAX;
  };

  // Both outlive it.
  Sources(const RescueParts& parts, RescueSurvey& survey) : parts_(parts), survey_(survey) {}

  // Returns the chosen copy of a lost group, or null if it has none.
  // FAILED_PRECONDITION: that copy is no longer there.
  absl::StatusOr<State*> Copy(const catalog::Catalog& catalog, uint64_t gid);
  // Returns the state that has the part's slots. `live` is the mark that the part was chosen by.
  absl::StatusOr<State*> Of(const catalog::RescuedSlots& part, const catalog::Catalog& catalog,
                            const backuppb::Mark& live);

 private:
  using Fetch = absl::FunctionRef<absl::StatusOr<std::unique_ptr<ReplayedGroup>>(
      const ReplayOptions& options)>;

  absl::StatusOr<State*> Load(const std::string& name, const std::string& version, Fetch fetch);
  absl::StatusOr<State*> MemberCopyOf(const catalog::Catalog& catalog,
                                      const catalog::LostGroup& lost);
  absl::StatusOr<State*> StoredCopyOf(const catalog::LostGroup& lost);
  absl::StatusOr<State*> Stored(const std::string& name, const GroupPoint& group);
  absl::StatusOr<State*> HandedOver(const catalog::RescuedSlots& part,
                                    const catalog::Catalog& catalog,
                                    const backuppb::GroupMark& mark);

  const RescueParts& parts_;
  RescueSurvey& survey_;
  std::map<std::string, State> states_;  // by the name of the directory
};

}  // namespace kdb::backup

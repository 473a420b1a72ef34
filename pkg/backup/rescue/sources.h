// The states from which a rescue fills slots. Each is fetched when it is first needed, and stays in
// a scratch directory of its own.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "pkg/backup/rescue/member_copy.h"
#include "pkg/backup/rescue/survey.h"
#include "pkg/storage/system_record.h"

namespace kdb::backup {

// Not thread-safe. A pointer stays valid until the same source is asked for again.
class Sources {
 public:
  struct Place {
    ReplayOptions options;
  };
  // The place comes first, because the group uses it until it is destroyed.
  struct State : Place, FetchedCopy {
    std::string version;             // tells whether it is still the state that is wanted
    uint64_t last_index = 0;         // of the MemberCopy that it was fetched for
    storage::SystemRecord end = {};  // before any loan was settled
    bool settled = false;            // its open loans have their outcomes
    std::map<wire::LoanId, bool> completed = {};  // each loan that was open, and whether it has one
    // A command across groups that began at this log time may be missing.
    int64_t undecided_since_ms = INT64_MAX;
  };

  // Both outlive it.
  Sources(const RescueParts& parts, RescueSurvey& survey) : parts_(parts), survey_(survey) {}

  // Returns the best copy among `members` and the store, once it has read all of it. A damaged copy
  // ranks by what can be taken from it. UNAVAILABLE: a member stopped while it was being read.
  absl::StatusOr<catalog::Copy> CheckBest(const catalog::Catalog& catalog, uint64_t gid,
                                          const std::vector<rescue::Answer>& members);
  // Whether that has read the copy, and found that damage has taken the end of its log.
  bool HasLostEntries(uint64_t gid, const catalog::Copy& copy) const;
  // Adds the group's chosen copy with these claims, ahead of all others. If it is known to have
  // damaged slots, this reads the next best members until they have those, and adds them too.
  absl::Status AddCopy(const catalog::Catalog& catalog, const catalog::LostGroup& lost,
                       SlotClaims claims, std::vector<Candidate>& candidates);

  // Returns the chosen copy of a lost group, or null if it has none.
  // FAILED_PRECONDITION: that copy is no longer there.
  absl::StatusOr<State*> Copy(const catalog::Catalog& catalog, uint64_t gid);
  // Returns the state that has the slots of a part of `supply`. `live` is the mark that the supply
  // was chosen by.
  absl::StatusOr<State*> Of(const catalog::RescuedSlots& part, const Supply& supply,
                            const catalog::Catalog& catalog, const backuppb::Mark& live);
  // Adds to the findings which members supply damaged slots.
  void NoteStandIns(const Supply& supply);

 private:
  using Fetch = absl::FunctionRef<absl::StatusOr<FetchedCopy>(const ReplayOptions& options)>;

  absl::StatusOr<State*> Load(const std::string& name, const std::string& version, Fetch fetch);
  // Returns null if the chosen copy is not a member's, or was not read yet.
  const State* Known(uint64_t gid, const catalog::Copy& copy) const;
  // The state has no `group` if the member cannot give one.
  absl::StatusOr<State*> Read(const catalog::Catalog& catalog, const rescue::Answer& member,
                              uint64_t last_index);
  absl::Status CatchUp(const catalog::Catalog& catalog, const MemberCopy& copy, State& state);
  // Reads the member, and corrects its answer by what it has. Returns false if it has nothing.
  absl::StatusOr<bool> Examine(const catalog::Catalog& catalog, rescue::Answer& member);
  // Returns the members that may have a copy, the running ones first.
  absl::StatusOr<std::vector<rescue::Answer>> WithCopies(
      const catalog::Catalog& catalog, const std::vector<rescue::Answer>& members);
  absl::Status AddStandIns(const catalog::Catalog& catalog, const catalog::LostGroup& lost,
                           std::vector<shard::Slot> damaged, std::vector<Candidate>& candidates);
  absl::StatusOr<State*> MemberCopyOf(const catalog::Catalog& catalog,
                                      const catalog::LostGroup& lost);
  absl::StatusOr<State*> StoredCopyOf(const catalog::LostGroup& lost);
  absl::StatusOr<State*> Stored(const std::string& name, const GroupPoint& group);
  absl::StatusOr<State*> HandedOver(const catalog::RescuedSlots& part,
                                    const catalog::Catalog& catalog,
                                    const backuppb::GroupMark& mark);
  static std::string NameOf(uint64_t gid, uint64_t member);

  const RescueParts& parts_;
  RescueSurvey& survey_;
  std::map<std::string, State> states_;              // by the name of the directory
  std::map<std::string, std::string> descriptions_;  // of members, by the same name
  std::map<std::string, catalog::Copy> stand_ins_;   // as they were last seen, by uuid
};

}  // namespace kdb::backup

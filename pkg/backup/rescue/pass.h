// One pass over the steps of a rescue that meta has begun: from the fence to the end.
#pragma once

#include <cstdint>

#include "pkg/backup/rescue/open_loans.h"
#include "pkg/backup/rescue/sources.h"

namespace kdb::backup {

// Not thread-safe.
class RescuePass {
 public:
  // All outlive the pass.
  struct Parts {
    const RescueParts& rescue;
    const RescueOptions& options;
    const catalog::Rescue& shown;  // the plan that the checks came to
    RescueSurvey& survey;
    Sources& sources;
    OpenLoans& loans;
  };

  RescuePass(const Parts& parts, catalog::Catalog catalog)
      : parts_(parts), catalog_(std::move(catalog)) {}

  // OK: the rescue has ended. ABORTED: another run has changed it. UNAVAILABLE: another pass may
  // get further.
  absl::Status Run();

  // The move that this pass has planned; 0: none.
  uint64_t move() const { return move_; }
  bool has_chosen() const { return has_chosen_; }

 private:
  // Returns the catalog's version after the step.
  absl::StatusOr<uint64_t> Record(catalog::RescueStep step);
  absl::Status RecordOwned(uint64_t gid, uint64_t epoch, std::span<const uint32_t> slots);
  absl::StatusOr<std::vector<rescue::Answer>> Fence(uint64_t gid);
  absl::Status FenceAndChoose(const catalog::LostGroup& lost);
  absl::Status StopImports();
  absl::StatusOr<std::vector<shard::Slot>> SlotsToStop(const catalog::Move& move,
                                                       const backuppb::GroupMark& target);
  absl::Status StopImport(uint64_t gid, const std::vector<shard::Slot>& slots);
  absl::StatusOr<Supply> FindSuppliers(const backuppb::Mark& live);
  absl::Status Prepare(const backuppb::Mark& live, const Supply& supply,
                       catalog::RescuedSlots& part);
  absl::Status NoteHalfTransactions(const backuppb::Mark& live, const Supply& supply);
  absl::Status AwaitProxies();
  absl::Status SettleLive(const backuppb::Mark& live);
  absl::Status Fill(const backuppb::Mark& live, const Supply& supply);
  absl::Status CheckTargetLeads(uint64_t gid);
  absl::Status Finish();

  const obs::Logger& logger() const { return parts_.rescue.replay.logger; }

  const Parts parts_;
  catalog::Catalog catalog_;  // the newest that meta has returned
  const uint64_t abandoned_at_ = catalog_.rescue().abandoned_at();
  uint64_t move_ = 0;
  uint64_t highest_rev_ = 0;  // of the live groups and the sources
  bool has_chosen_ = false;
  bool lost_target_ = false;
};

}  // namespace kdb::backup

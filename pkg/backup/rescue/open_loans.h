// Ends the commands across groups that were open when a group was lost. It does what the servers'
// Settler does, with a copy in the place of the lost group.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "pkg/backup/rescue/sources.h"

namespace kdb::backup {

// Not thread-safe. Every call may be repeated.
class OpenLoans {
 public:
  // Both outlive it.
  OpenLoans(const RescueParts& parts, Sources& sources) : parts_(parts), sources_(sources) {}

  // Gives a live lender the decisions of its lost homes, and aborts its other loans to them.
  absl::Status SettleLive(const catalog::Catalog& catalog, const backuppb::GroupMark& lender);
  // Applies the homes' decisions to the open loans in a state of group `gid`. That must come before
  // the fill, because only a state with the loan can take its outcome.
  absl::Status SettleCopy(const catalog::Catalog& catalog, uint64_t gid, Sources::State& state);

  const catalog::RescueStep::Settled& counts() const { return counts_; }

 private:
  using Outcome = std::optional<std::string>;  // nullopt: the home has no decision

  absl::StatusOr<Outcome> OutcomeOf(const catalog::Catalog& catalog, const wire::LoanId& id,
                                    uint64_t lender);
  absl::StatusOr<Outcome> Ask(const wire::LoanId& id, uint64_t lender);
  // False: the lender has refused the outcome.
  absl::StatusOr<bool> Return(uint64_t lender, const wire::LoanId& id, std::string_view outcome);
  void Count(bool completed);

  const RescueParts& parts_;
  Sources& sources_;
  catalog::RescueStep::Settled counts_;
};

}  // namespace kdb::backup

// Brings a member's state into a scratch directory: its files, and then its log. From damaged files
// it takes what is whole.
#pragma once

#include <cstdint>
#include <memory>

#include "pkg/backup/rescue/member_files.h"
#include "pkg/rescue/findings.h"

namespace kdb::backup {

struct FetchedCopy {
  // Null if the server has refused, or `damage.unusable` says why.
  std::unique_ptr<ReplayedGroup> group = nullptr;
  absl::Status refusal = {};  // as in MemberFiles::Downloaded
  rescue::Damage damage = {};
  bool salvaged = false;  // it has only the records that a fill needs, and takes no more entries
  bool diverged = false;  // its state differed from that of its group's majority

  // Only a directory sets these two.
  int64_t whole_until_ms = 0;     // as in rescuepb::ServerState
  backuppb::Segment newest = {};  // the last entries of its log
};

// `options` outlives the result. While it runs, it also uses the directory DIR.files.
absl::StatusOr<FetchedCopy> FetchMemberCopy(const RescueParts& parts,
                                            const catalog::Catalog& catalog, const MemberCopy& copy,
                                            const ReplayOptions& options);

// Applies a running member's log to a state that was fetched earlier, and was not salvaged.
absl::Status CatchUpMemberCopy(const RescueParts& parts, const catalog::Catalog& catalog,
                               const MemberCopy& copy, storage::Engine& state);

}  // namespace kdb::backup

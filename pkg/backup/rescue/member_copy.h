// Brings a member's state into a scratch directory: its checkpoint, and then its log.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "pkg/backup/restore/replay.h"
#include "pkg/backup/servers.h"

namespace kdb::backup {

struct MemberCopy {
  uint64_t gid = 0;
  std::string address;
  uint64_t min_index = 0;  // of the checkpoint
  uint64_t last_index =
      0;  // the log is applied up to here, committed or not. Needs a fenced member
};

// DATA_LOSS: a file or the log is damaged. `options` outlives the result.
absl::StatusOr<std::unique_ptr<ReplayedGroup>> FetchMemberCopy(Servers& servers,
                                                               const catalog::Catalog& catalog,
                                                               const MemberCopy& copy,
                                                               const ReplayOptions& options);

}  // namespace kdb::backup

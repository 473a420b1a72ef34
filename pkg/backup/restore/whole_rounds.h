// Moves a cut through the groups' logs forward until it splits no transaction (FORMAT.md).
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "pkg/backup/loan_events.h"
#include "pkg/backup/stored_log.h"

namespace kdb::backup {

// Holds the ops of rounds between two marks that split no transaction. Not thread-safe.
class WholeRounds {
 public:
  struct Place {
    uint64_t index = 0;
    int64_t stamp_ms = 0;  // of that entry, if Extend has moved the place there
  };
  using Places = std::map<uint64_t, Place>;  // by group

  // Reads one group's log after `from` and up to `to`. Errors are those of `log`.
  absl::Status Read(const backuppb::GroupMark& from, const backuppb::GroupMark& to, StoredLog& log);
  // Gives each run its lends, each return its run, and each forget its returns. `places` has every
  // group that was read. No place passes the later mark.
  void Extend(Places& places) const;
  // Adds the loans and decisions that may have begun between the earlier mark and `mark`.
  void AddOpenLoans(backuppb::GroupMark& mark) const;

 private:
  using Key = std::pair<wire::LoanId, LoanEvent::Kind>;
  struct Logged {
    uint64_t index = 0;
    Key key;
  };

  std::map<uint64_t, std::vector<Logged>> events_;  // by group, in the order of its log
  std::map<Key, Places> last_;                      // each group's last entry with such an event
};

}  // namespace kdb::backup

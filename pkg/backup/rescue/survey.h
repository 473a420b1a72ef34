// Looks at the cluster and the store for a rescue. Nothing here changes either.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/backup/rescue/rescue.h"
#include "pkg/backup/rescue/suppliers.h"
#include "pkg/backup/take/marker.h"
#include "pkg/exec/log_calendar.h"
#include "pkg/rescue/survivors.h"

namespace kdb::backup {

// Returns null if the catalog has no such group.
const catalog::Group* GroupOf(const catalog::Catalog& catalog, uint64_t gid);
// Returns the report of the rescue that retired this group, or null.
const catalog::Rescue* ReportOf(const catalog::Catalog& catalog, uint64_t gid);

// Not thread-safe.
class RescueSurvey {
 public:
  using Entries = google::protobuf::RepeatedPtrField<raftpb::Entry>;

  // `parts` outlives it.
  RescueSurvey(const RescueParts& parts, const RescueOptions& options)
      : parts_(parts),
        moved_members_(options.moved_members),
        directories_(options.directories),
        marker_(parts.servers, parts.clock) {}

  // Reads the store's newest moment, if there is a store. `lost` are groups whose times matter.
  absl::Status ReadStore(const catalog::Catalog& catalog, std::span<const uint64_t> lost);
  // Null if no store has a backup.
  const Point* point() const { return point_ ? &*point_ : nullptr; }
  // Null if the store has nothing of this group that is still needed.
  const GroupPoint* Stored(uint64_t gid) const;
  // Its kind is NONE if Stored is null.
  catalog::Copy StoredCopy(uint64_t gid) const;

  // Leaves out the servers that do not answer. FAILED_PRECONDITION: one is not a kv server.
  absl::StatusOr<std::vector<rescue::Answer>> Inspect(const std::vector<std::string>& addresses);
  // Describes the directories that the options name.
  absl::StatusOr<std::vector<rescue::Answer>> Stopped();
  // Whether the options name this address or directory.
  bool IsNamed(const std::string& address) const;
  // Returns the group's own members that answer, also those that only another member knows of, and
  // its stopped ones. A directory never stands in for a server that has answered. Their
  // `whole_until_ms` is wall time.
  absl::StatusOr<std::vector<rescue::Answer>> Members(const catalog::Catalog& catalog,
                                                      uint64_t gid);

  // Log time can stay far ahead of clocks that were set back. The leader then says so in its
  // entries. This converts by the largest lead seen so far, which gives the earliest time.
  int64_t WallTimeOf(uint64_t gid, int64_t log_time_ms) const;
  void LearnCalendar(uint64_t gid, const Entries& entries);
  // Returns the calendar for a state of the group: that of the newest entry seen, else that of
  // `live` or of the store's mark.
  exec::LogCalendar CalendarOf(uint64_t gid, const backuppb::Mark& live) const;

  // Returns a mark of all groups that are not abandoned. UNAVAILABLE: one of them has no leader.
  absl::StatusOr<backuppb::Mark> LiveMark(const catalog::Catalog& catalog);
  // Returns the address at which the group answered the last LiveMark.
  std::string leader(uint64_t gid) const { return marker_.leader(gid); }

  // Adds the live groups and the store's groups, which rank below the copies.
  void AddCandidates(const backuppb::Mark& live, std::vector<Candidate>& candidates) const;

 private:
  // The values are those of exec::LogCalendar::right_from_ms.
  struct Calendars {
    int64_t most_ahead = 0;
    int64_t newest = 0;
    std::pair<uint64_t, uint64_t> newest_at;  // term and index
  };

  absl::Status ReadCalendar(const std::string& cluster_id, const rescue::Answer& member);
  int64_t StoredTimeOf(const backuppb::GroupMark& mark) const;

  const RescueParts& parts_;
  const std::vector<std::string> moved_members_;
  const std::vector<std::string> directories_;
  std::optional<std::vector<rescue::Answer>> stopped_;
  Marker marker_;
  std::optional<Point> point_;
  std::map<uint64_t, Calendars> calendars_;      // by group
  std::map<std::string, std::string> answered_;  // the address of each member that did, by its UUID
  std::set<std::string> ignored_;                // directories that the log has named
};

}  // namespace kdb::backup

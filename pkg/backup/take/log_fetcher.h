// Reads the committed log of groups from whichever member has it, and has all members keep it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "pkg/backup/servers.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// Not thread-safe.
class LogFetcher {
 public:
  // `servers` outlives the fetcher. `reader` is a random number that tells it from other readers.
  LogFetcher(Servers& servers, uint64_t reader) : servers_(servers), reader_(reader) {}

  // Asks all members to keep what follows these indexes, by group. Repeat it within minutes.
  // A member that does not answer is no error: Fetch tells if the log is gone.
  void Keep(const std::map<uint64_t, uint64_t>& after) { Tell(after, /*done=*/false); }
  void KeepNoMore(const std::map<uint64_t, uint64_t>& after) { Tell(after, /*done=*/true); }

  // Returns the entries from `first` on: at least one, at most up to `last` and about 8 MiB.
  // OUT_OF_RANGE: the members have cut `first`, or the group has left the cluster.
  absl::StatusOr<backuppb::Segment> Fetch(uint64_t gid, uint64_t first, uint64_t last);

 private:
  void Tell(const std::map<uint64_t, uint64_t>& after, bool done);
  absl::StatusOr<backuppb::ReadLogReply> ReadSome(uint64_t gid, uint64_t first, uint64_t last);
  absl::StatusOr<backuppb::ReadLogReply> AskMembers(uint64_t gid, uint64_t first, uint64_t last);

  Servers& servers_;
  const uint64_t reader_;
  std::map<uint64_t, int> good_;  // by group: the position of the member that answered last
};

}  // namespace kdb::backup

// Reads the log back at start: which segments count, what they hold, and whether anything durable
// is missing.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/wal/end_file.h"
#include "pkg/wal/log_index.h"
#include "pkg/wal/segment_store.h"

namespace kdb::wal {

struct RecoveredLog {
  std::deque<std::shared_ptr<Segment>> segments;  // oldest first
  LogIndex index;
  raft::HardState hard_state;
  uint64_t dropped_tail_bytes = 0;
  uint64_t last_end = 0;  // where the records of segments.back() end
  // Of the segment to be started: what it says about those before it.
  SegmentHeader next;
  // Segments that hold nothing of the log. To be recycled once the next segment is there, in this
  // order.
  std::vector<uint64_t> garbage;
  std::string accepted_loss;          // as in Recovered
  raft::Index last_added_member = 0;  // see LastAddedMember
};

// Changes no content, but writes again and syncs what the newest segment has, so that all it
// returns is durable. DATA_LOSS: the log is damaged, ends before `noted`, or must exist and does
// not; the message names file and offset.
absl::StatusOr<RecoveredLog> RecoverLog(const SegmentStore& store,
                                        const std::optional<DurableEnd>& noted,
                                        const Options& options);

// The index of the last entry that adds a member, in what is left of a log that nobody has open.
// 0: there is none. It accepts no loss, and the next Open finds the log as it was.
absl::StatusOr<raft::Index> LastAddedMember(FileSystem& fs, const std::string& dir,
                                            Options options);

}  // namespace kdb::wal

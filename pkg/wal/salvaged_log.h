// Reads what can still be trusted in a log that may be damaged, for a rescue. No member runs on the
// result, so it may lack entries that were acknowledged. It changes no file.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"
#include "pkg/wal/end_file.h"
#include "pkg/wal/entry_reader.h"

namespace kdb::wal {

// Holds the entries that follow a state without a gap. Damage in the entries that the state has
// already applied costs nothing. Not thread-safe.
class SalvagedLog {
 public:
  // The state ends with entry `applied` of `applied_term`. Errors are those of the file system.
  static absl::StatusOr<SalvagedLog> Open(FileSystem& fs, const std::string& dir,
                                          raft::Index applied, raft::Term applied_term);

  // Both are at least `applied`.
  raft::Index last_index() const { return applied_ + tail_.size(); }
  raft::Index commit() const { return commit_; }
  // Whether the log had later entries: they follow a gap, or the file `end` vouches for them.
  bool lost_entries() const;

  // Reads from `first` in (applied, last_index()]: one entry, and more up to about `max_bytes`.
  absl::StatusOr<std::vector<raft::Entry>> Read(raft::Index first, size_t max_bytes) const;
  // Reads the few entries that were written last, whether the state has them or not.
  absl::StatusOr<std::vector<raft::Entry>> ReadNewest() const;

 private:
  SalvagedLog(raft::Index applied, raft::Term applied_term)
      : applied_(applied), applied_term_(applied_term), commit_(applied) {}

  absl::Status Scan(const std::shared_ptr<Segment>& segment, uint64_t end);
  void Begin(const SegmentHeader& header);
  void Add(raft::Index index, const LocatedEntry& entry);
  void NoteCommit(raft::Index commit);
  void KeepUpTo(raft::Index index);
  raft::Term TermAt(raft::Index index) const;

  raft::Index applied_;
  raft::Term applied_term_;
  raft::Index commit_;
  std::deque<LocatedEntry> tail_;
  std::deque<std::pair<raft::Index, LocatedEntry>> newest_;
  std::optional<DurableEnd> noted_;
  // Records were lost since the last entry of `tail_`. They may have superseded it.
  bool skipped_ = false;
  // The log has another entry at `applied_` than the state, so what follows does not fit.
  bool contradicts_ = false;
};

}  // namespace kdb::wal

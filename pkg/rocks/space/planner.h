// Chooses the compactions that RocksDB would not start by itself. Each one fits on the disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/rocks/space/disk_room.h"
#include "pkg/rocks/space/layout.h"

namespace kdb::rocks {

// Bookkeeping only; not thread-safe.
class Planner {
 public:
  // Blob files that are too small, beyond four for each table, before they are merged.
  static constexpr size_t kMostSmallBlobFiles = 4000;

  struct Sizes {
    uint64_t table = 0;  // and blob file
    uint64_t base_level = 0;
  };
  struct Situation {
    DiskRoom room = {};
    bool automatic = true;  // RocksDB keeps the levels in shape
    // Only urgent jobs may start: the caller rests, or a checkpoint would keep the replaced files.
    bool urgent_only = false;
  };
  struct Job {
    Merge merge;
    std::vector<std::string> cuts = {};  // see Layout::CutsFor
    size_t blob_files = 0;               // moves the values out of this many oldest files
    bool splits = false;                 // only prepares a merge that did not fit
  };

  explicit Planner(const Sizes& sizes) : sizes_(sizes) {}

  // All present records are to reach the last level, in new files without garbage.
  void QueueAll(const Layout& layout);
  size_t Queued(const Layout& layout) const;
  // A read has passed many tombstones in [first, last]. An empty `last` is the end of all keys.
  void NoteTombstones(std::pair<std::string, std::string> range) { tombstones_ = std::move(range); }
  // A job that `splits` has written this table, so another split of it would be in vain.
  void NoteSplit(std::string name) { split_.insert(std::move(name)); }
  // The job has filled the disk, so its estimate of the output may be wrong.
  void NoteOverflow(const Job& job) { overflowed_.insert(job.merge.upper.back().name); }
  void ForgetOverflows() { overflowed_.clear(); }

  // `layout` is annotated (dead_bytes.h).
  std::optional<Job> Next(const Layout& layout, const Situation& situation);

 private:
  struct Collection {
    uint64_t through = 0;  // the number of its newest blob file; 0: there is nothing to collect
    double yield = 0;      // bytes freed for each byte written
  };

  std::optional<Job> Choose(const Layout& layout, const Situation& situation, uint64_t room);
  std::optional<Job> KeepShape(const Layout& layout, uint64_t room) const;
  std::optional<Job> Reclaim(const Layout& layout, uint64_t room);
  std::optional<Job> Collect(const Layout& layout, uint64_t room);
  std::optional<Job> DropTombstones(const Layout& layout, uint64_t room);
  std::optional<Job> TakeQueued(const Layout& layout, uint64_t room);
  // Returns the merge, or a smaller job that brings it closer to fitting.
  std::optional<Job> Fit(const Layout& layout, Merge merge, uint64_t room) const;
  // Fits the merge of the first table that is `wanted`, from the top down.
  template <typename Wanted>
  std::optional<Job> FitFirst(const Layout& layout, uint64_t room, Wanted wanted) const;
  // Takes the oldest blob files, up to the last one that is `wanted`, as far as their values fit.
  template <typename Wanted>
  static Collection PlanCollection(const Layout& layout, uint64_t room, Wanted wanted);
  bool IsQueued(const Layout& layout, const Table& table) const;

  const Sizes sizes_;
  uint64_t collect_through_ = 0;  // the blob files up to this number are being emptied
  uint64_t queued_number_ = 0;    // files up to this number are queued,
  uint64_t queued_sequence_ = 0;  // and records up to this one
  std::optional<std::pair<std::string, std::string>> tombstones_;
  std::set<std::string> split_, overflowed_;  // names of tables
};

}  // namespace kdb::rocks

// Copies of a member's state that other members fetch. All who can share one; each is kept as long
// as somebody fetches it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/random.h"
#include "pkg/env/file_system.h"
#include "pkg/snapshot/manifest.h"
#include "pkg/storage/engine.h"

namespace kdb::snapshot {

struct CheckpointOptions {
  std::string dir;         // its content belongs to this class
  std::string cluster_id;  // named in manifests
  uint64_t gid = 0;
  std::string sender = {};  // this member's uuid
  // Returns the checksums of the copy in a directory. Null: manifests have none.
  std::function<absl::StatusOr<storage::FileChecksums>(const std::string& dir)> checksums = {};
};

// Of one thread. Methods do I/O and block, Acquire for as long as making a copy takes.
class Checkpoints {
 public:
  static constexpr std::chrono::minutes kTrustWhole{10};

  // Copies the present state into the directory, which does not exist yet, durably or not (a copy
  // does not outlive the process), and says what it is the state of.
  using Make = absl::AnyInvocable<absl::StatusOr<raftpb::SnapshotMeta>(const std::string& dir)>;

  // Removes what a former life of the process left. `fs` and `clock` outlive the object.
  static absl::StatusOr<std::unique_ptr<Checkpoints>> Open(FileSystem& fs, const Clock& clock,
                                                           const CheckpointOptions& options,
                                                           Make make, Random random);
  // Removes all copies.
  ~Checkpoints();

  // The copy `resume_id` if it is still there, else the newest, else a new one; each only if it
  // covers `min_index`. UNAVAILABLE: the state itself does not reach so far yet; no copy is kept.
  absl::StatusOr<Manifest> Acquire(uint64_t min_index, const std::string& resume_id = "");
  // At most `bytes` of a file, fewer only at its end. NOT_FOUND: there is no such copy any more.
  // DATA_LOSS: the file is not as it was.
  absl::StatusOr<std::string> Read(const std::string& id, int file, uint64_t offset, size_t bytes);
  bool Has(const std::string& id) const { return copies_.contains(id); }
  // Somebody found this copy damaged when it was fetched. Goes on with its verification, as that
  // says; DATA_LOSS: the copy goes. True also if it is gone already, and for kTrustWhole after one
  // was found whole.
  absl::StatusOr<bool> Examine(const std::string& id, const Verify& verify);
  // Removes all copies.
  void Clear();
  // Removes the copies that were last used `keep` ago or earlier. Returns the time until the next
  // copy expires, or nullopt if none is left.
  std::optional<Clock::Duration> Expire(Clock::Duration keep);

 private:
  struct Copy {
    Manifest manifest;
    Clock::Duration used{0};
    Verification examination;  // null: none is under way
  };

  Checkpoints(FileSystem& fs, const Clock& clock, CheckpointOptions options, Make make,
              Random random);

  absl::StatusOr<Copy*> MakeOne(uint64_t min_index);
  // Null: none covers that.
  Copy* Find(uint64_t min_index, const std::string& resume_id);
  std::string DirOf(const std::string& id) const { return options_.dir + "/" + id; }
  // What cannot be removed now is removed at the next start.
  void Remove(const std::string& id) { (void)RemoveTree(fs_, DirOf(id)); }

  FileSystem& fs_;
  const Clock& clock_;
  const CheckpointOptions options_;
  Make make_;
  Random random_;
  std::map<std::string, Copy> copies_;          // by id
  std::optional<Clock::Duration> found_whole_;  // when one was, last
};

}  // namespace kdb::snapshot

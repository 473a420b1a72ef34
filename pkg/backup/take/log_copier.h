// Uploads the groups' logs for one chain, and notices when a group's log is no longer that of the
// chain: the cluster has gone back in time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "pkg/backup/repository.h"
#include "pkg/backup/take/log_fetcher.h"
#include "pkg/base/mutex.h"

namespace kdb::backup {

// One thread copies. Any may call the const methods.
class LogCopier {
 public:
  // Both outlive the copier.
  LogCopier(Servers& servers, Repository& repository)
      : servers_(servers), repository_(repository), fetcher_(servers, 0) {}

  // Begins a chain at `first`.
  void Start(uint64_t timeline, const backuppb::Mark& first);
  // Goes on after `last`, and after any log that the store has beyond it. It lists only the log
  // around there.
  absl::Status Resume(uint64_t timeline, const backuppb::Mark& last);

  // Returns a group that is behind the chain or an earlier one of these marks, if there is one.
  std::optional<uint64_t> GroupThatWentBack(std::span<const backuppb::Mark> marks) const;
  // No later mark may be behind this one.
  void Reach(const backuppb::Mark& mark);

  // Uploads a group's log up to the last of its `marks`, which are in order. False: the servers'
  // log does not continue the chain, or does not lead to the marks. OUT_OF_RANGE: they have cut it.
  // ABORTED: they do not answer. Other errors are the store's.
  absl::StatusOr<bool> Copy(std::vector<backuppb::GroupMark> marks);

  // The chain's last entry.
  uint64_t uploaded(uint64_t gid) const { return TailOf(gid).index; }
  // The members must keep the entries after this one.
  uint64_t needed_after(uint64_t gid) const;
  // Returns the size of all log so far, before compression.
  uint64_t bytes() const;

 private:
  struct Tail {
    uint64_t index = 0;
    // The last entry with data. Each upload reads it again, and compares. 0: none is known.
    uint64_t anchor = 0;
    uint32_t anchor_crc = 0;
    backuppb::GroupMark reached;
    bool unconfirmed = false;  // `reached` cannot tell another history at the same index
  };

  absl::StatusOr<Tail> StoredTail(uint64_t gid, const backuppb::GroupMark* last) const;
  static void MoveAnchor(const backuppb::Segment& segment, Tail& tail);
  static bool Agrees(const raftpb::Entry& entry, const Tail& tail);
  Tail TailOf(uint64_t gid) const;
  void SetTail(uint64_t gid, const Tail& tail, uint64_t bytes = 0);

  Servers& servers_;
  Repository& repository_;
  LogFetcher fetcher_;
  uint64_t timeline_ = 0;

  mutable Mutex mu_;
  std::map<uint64_t, Tail> tails_ ABSL_GUARDED_BY(mu_);  // by group
  uint64_t bytes_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace kdb::backup

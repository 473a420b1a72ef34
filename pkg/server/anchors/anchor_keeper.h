// Keeps a member's anchor: renews it from the leader's messages or from the member's own proposer,
// saves it, and gives it to the next leader.
#pragma once

#include <cstdint>
#include <string>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/kv/log_clock.h"
#include "pkg/obs/log.h"
#include "pkg/raftnode/log_time_keeper.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/server/anchors/anchor.h"
#include "pkg/server/anchors/anchor_file.h"
#include "pkg/server/proposer.h"

namespace kdb::server {

// Thread-safe. Trouble with the file is logged, and never stops the member.
class AnchorKeeper final : public raftnode::LogTimeKeeper {
 public:
  // All references outlive the keeper.
  struct Parts {
    Proposer& proposer;
    const Clock& clock;
    uint64_t boot_id = 0;  // of ReadBootId
    FileSystem& fs;
    std::string path;
    Executor& background;  // writes the file
    obs::Logger logger;
  };
  // Reads the file.
  explicit AnchorKeeper(const Parts& parts);
  // Saves the anchor on the caller's thread.
  ~AnchorKeeper() override;

  // Call it once a second on the background executor, with the end of this member's log. It renews
  // a leader's anchor, and saves the anchor.
  void Look(const raftnode::LogEnd& end);
  // For Proposer::StartLeading.
  kv::Succession Succession();
  // This member logs nothing more as the leader of `term`. Call it before Proposer::StopLeading.
  void StopLeading(raft::Term term);

  int64_t LeaderTimeMs(raft::Term term) override { return proposer_.AnchorTimeMs(term); }
  void OnLeaderTime(const raft::LogTimeReading& reading) override;
  raft::LogTimeReading AnchorFor(raft::Term term) override;
  void OnElected(raft::Term last_term, raft::Index last_index) override;

 private:
  MachineTime Now() const;
  // Returns whether the anchor's term has changed.
  bool Renew(const raft::LogTimeReading& reading);
  void Save();

  Proposer& proposer_;
  const Clock& clock_;
  const uint64_t boot_id_;
  const obs::Logger logger_;

  Mutex mu_;
  Anchor anchor_ ABSL_GUARDED_BY(mu_);
  raftnode::LogEnd elected_with_ ABSL_GUARDED_BY(mu_);

  // Used on the background executor.
  AnchorFile file_;
  Anchor saved_;
  bool failing_ = false;
  GatedExecutor background_;
};

}  // namespace kdb::server

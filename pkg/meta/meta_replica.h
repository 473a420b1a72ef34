// A replica of the catalog: its Raft node, its state, and what calls and watchers see of both.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/hashcheck/hash_check.h"
#include "pkg/member/level_watch.h"
#include "pkg/member/replica.h"
#include "pkg/meta/catalog_log.h"
#include "pkg/meta/catalog_state.h"
#include "pkg/meta/state_hub.h"

namespace kdb::meta {

struct MetaReplicaOptions {
  raftnode::Options raft;
  hashcheck::HashCheckOptions hash_check;
  uint32_t known_level = kApplyLevel;  // lower: it passes for the previous release
  bool born_in_this_process = false;   // the data directory had no member at the start
};

// Thread-safe.
class MetaReplica final : public member::Replica {
 public:
  static constexpr uint64_t kReadyLag = 1000;  // entries
  // A replica that was not ready for so long sends its watchers to others: they may know more.
  static constexpr std::chrono::seconds kPatience{3};

  // Where the replica reports to and is used from; both outlive it.
  struct Links {
    CatalogLog& log;
    StateHub& hub;
  };
  // DATA_LOSS: the directory is damaged; the message says what to do.
  static absl::StatusOr<std::unique_ptr<MetaReplica>> Start(const MetaReplicaOptions& options,
                                                            const catalog::BirthCertificate& birth,
                                                            raft::NodeId self,
                                                            const member::ReplicaEnvironment& env,
                                                            const Links& links);
  ~MetaReplica() override;

  void ProposeHashReport(raftnode::ProposeDone done) override;

 private:
  MetaReplica(const MetaReplicaOptions& options, const catalog::BirthCertificate& birth,
              raft::NodeId self, const member::ReplicaEnvironment& env, const Links& links);
  absl::Status Open(const catalog::BirthCertificate& birth);
  member::LevelWatch::Parts ForLevels(const catalog::BirthCertificate& birth, raft::NodeId self);
  void Publish(const StatePtr& state);
  void ProposeHash(const std::optional<raft::StateHash>& verdict,
                   std::function<void(bool)> done) override;
  // Whether it follows its group.
  void Look() override;

  void OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) override;
  // The catalog has no log time.
  void OnPeerClock(raft::NodeId, int64_t, const raft::LogTimeReading&) override {}
  void OnMembership(const raftnode::Membership& membership) override;
  void OnFatal(const absl::Status& status) override { env_.on_fatal(status); }

  const MetaReplicaOptions options_;
  const Links links_;
  std::unique_ptr<CatalogState> state_;
  std::atomic<uint32_t> level_ = kBirthLevel;  // of the published state
  member::LevelWatch levels_;
  std::unique_ptr<Periodic> look_at_levels_;
  Clock::Duration was_ready_{0};  // when it was, last; the background role's
};

}  // namespace kdb::meta

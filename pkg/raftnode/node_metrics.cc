#include "pkg/raftnode/node_metrics.h"

#include <algorithm>
#include <string>

#include "pkg/raft/health.h"

namespace kdb::raftnode {

NodeMetrics::NodeMetrics(obs::Registry& r)
    : mailbox_seconds(r.AddLatency("kdb_raft_mailbox_seconds",
                                   "Time a proposal waited in the mailbox of its raft group")),
      append_seconds(r.AddLatency("kdb_raft_append_seconds",
                                  "Time to write one batch to the log, without the sync")),
      fsync_seconds(r.AddLatency("kdb_raft_fsync_seconds", "Time of one fdatasync of the log")),
      entries_per_fsync(r.AddSizes("kdb_raft_entries_per_fsync",
                                   "Log entries made durable by one fdatasync (group commit)")),
      commit_seconds(r.AddLatency("kdb_raft_commit_seconds", "Time from proposal to commit")),
      apply_seconds(
          r.AddLatency("kdb_raft_apply_seconds", "Time of one call of the state machine")),
      apply_entries(
          r.AddSizes("kdb_raft_apply_entries", "Log entries per call of the state machine")),
      proposal_seconds(
          r.AddLatency("kdb_raft_proposal_seconds", "Time from proposal to its result")),
      read_index_seconds(
          r.AddLatency("kdb_raft_read_index_seconds",
                       "Time of one ReadIndex round, which confirms leadership for reads")),
      reads_per_round(
          r.AddSizes("kdb_raft_reads_per_round", "Reads served by one ReadIndex round")),
      lease_reads(
          r.AddCounter("kdb_raft_lease_reads_total",
                       "Batches of reads served under the leader's lease, without ReadIndex")),
      refused_proposals(r.AddCounter("kdb_raft_refused_proposals_total",
                                     "Proposals refused before they reached the log")),
      aborted_proposals(r.AddCounter("kdb_raft_aborted_proposals_total",
                                     "Proposals whose outcome became unknown")),
      received_dropped(r.AddCounter(
          "kdb_raft_received_dropped_total",
          "Messages from peers dropped because too many are queued or the log's disk is full")),
      log_disk_reads(r.AddCounter("kdb_raft_log_disk_reads_total",
                                  "Reads of old entries from the log on disk")),
      leader_changes(r.AddCounter("kdb_raft_leader_changes_total",
                                  "Times this member learned of a new leader")),
      late_ticks(r.AddCounter("kdb_raft_late_ticks_total",
                              "Ticks that came late because the process had been paused")),
      fsync_stalls(
          r.AddCounter("kdb_raft_fsync_stalls_total", "Times a sync took longer than fsync-stall")),
      flushes(r.AddCounter("kdb_raft_flushes_total", "Flushes of the state machine")),
      snapshot_needed(r.AddCounter(
          "kdb_raft_snapshot_needed_total",
          "Times this member needed a snapshot because the leader no longer had the log entries")),
      outstanding(
          r.AddGauge("kdb_raft_outstanding", "Proposals and reads waiting for their result")),
      apply_queue_bytes(r.AddGauge("kdb_raft_apply_queue_bytes",
                                   "Bytes of committed entries waiting to be applied")),
      log_bytes(r.AddGauge("kdb_raft_log_bytes", "Bytes of live log segments")),
      is_leader(r.AddGauge("kdb_raft_is_leader", "1 on the leader")),
      elected(r.AddGauge("kdb_raft_elected_timestamp_seconds",
                         "When this member last became the leader; 0 if not since its start")),
      cordoned(
          r.AddGauge("kdb_raft_cordoned", "1 while this member is cordoned and should not lead")),
      term(r.AddGauge("kdb_raft_term", "Current term")),
      commit_index(r.AddGauge("kdb_raft_commit_index", "Highest log index known to be committed")),
      applied_index(r.AddGauge("kdb_raft_applied_index", "Index of the last applied log entry")),
      last_index(r.AddGauge("kdb_raft_last_index", "Index of the last log entry")),
      suspect_peers(r.AddGauge("kdb_raft_suspect_peers",
                               "Followers whose durable log ends below what they acknowledged")),
      full_peers(r.AddGauge("kdb_raft_full_peers",
                            "On the leader: other members whose disks are nearly full")),
      disk_total(r.AddGauge("kdb_disk_total_bytes", "Size of the data directory's disk")),
      disk_available(
          r.AddGauge("kdb_disk_available_bytes", "Free space on the data directory's disk")),
      disk_level(r.AddGauge("kdb_disk_level",
                            "0: enough space, 1: filling up, 2: nearly full, writes that grow data "
                            "are refused, 3: full, all writes are refused")) {
  using raft::Sickness;
  for (Sickness s : {Sickness::kSlow, Sickness::kStuck, Sickness::kStalled, Sickness::kCutOff}) {
    sick[s] = &r.AddGauge("kdb_raft_sick",
                          "1 while this member is sick, by reason: slow, stuck, stalled or cut off",
                          {{"reason", std::string(raft::NameOf(s))}});
  }
}

void NodeMetrics::Show(const raft::RaftStatus& status) const {
  is_leader.Set(status.role == raft::Role::kLeader ? 1 : 0);
  cordoned.Set(status.cordoned ? 1 : 0);
  term.Set(static_cast<double>(status.term));
  commit_index.Set(static_cast<double>(status.commit));
  applied_index.Set(static_cast<double>(status.applied));
  last_index.Set(static_cast<double>(status.last_index));
  auto peers_that = [&](auto property) {
    return static_cast<double>(
        std::count_if(status.progress.begin(), status.progress.end(), property));
  };
  suspect_peers.Set(peers_that([](const auto& p) { return p.suspect; }));
  full_peers.Set(peers_that([&](const auto& p) { return p.disk_full && p.id != status.id; }));
  ShowSickness(status.vitals.sickness);
}

void NodeMetrics::ShowSickness(raft::Sickness sickness) const {
  for (const auto& [reason, gauge] : sick) gauge->Set(reason == sickness ? 1 : 0);
}

}  // namespace kdb::raftnode

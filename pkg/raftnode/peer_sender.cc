#include "pkg/raftnode/peer_sender.h"

#include <algorithm>
#include <utility>

namespace kdb::raftnode {

void PeerSender::Send(std::vector<raft::Message> messages) {
  if (messages.empty()) return;
  const int64_t wall_ms = clock_.WallMillis();
  const Stamps stamps = GetStamps();
  for (raft::Message& m : messages) {
    if (log_time_ != nullptr) m.log_time = LogTimeFor(m);
    if (!raft::IsAnswer(m.type)) continue;
    m.wall_ms = wall_ms;
    m.state_hash = stamps.hash;
    if (m.type == raft::MessageType::kHeartbeatReply) m.digest = stamps.digest;
  }
  transport_.Send(std::move(messages));
}

// The entries that a message names exist already, so their stamps are older than this reading.
raft::LogTimeReading PeerSender::LogTimeFor(const raft::Message& m) const {
  if (raft::IsAnswer(m.type)) return log_time_->AnchorFor(m.term);
  const bool append = m.type == raft::MessageType::kAppend;
  if (!append && m.type != raft::MessageType::kHeartbeat) return {};
  const int64_t ms = log_time_->LeaderTimeMs(m.term);
  if (ms == 0) return {};
  return {.term = m.term,
          .index = append ? m.index + m.entries.size() : std::max(m.index, m.hint_index),
          .ms = ms};
}

}  // namespace kdb::raftnode

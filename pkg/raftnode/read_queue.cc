#include "pkg/raftnode/read_queue.h"

#include <iterator>
#include <utility>

#include "pkg/raftnode/lease_time.h"

namespace kdb::raftnode {

void FailReads(std::vector<PendingRead> reads, const absl::Status& status) {
  for (PendingRead& read : reads) read.done(status);
}

void ReadQueue::Add(std::vector<PendingRead> reads) {
  std::move(reads.begin(), reads.end(), std::back_inserter(waiting_));
}

void ReadQueue::StartRound(raft::Raft& raft) {
  if (under_way_ || waiting_.empty()) return;
  const Clock::Duration now = clock_.Monotonic();
  const auto asked = now - round_ended_ < kSoon ? raft::Asked::kQuorum : raft::Asked::kAll;
  // After the reads arrived: the process may have stood still since the last input.
  raft.SetTime(LeaseTime(clock_));
  if (absl::Status s = raft.ReadIndex(context_ + 1, asked); !s.ok()) {
    FailReads(std::exchange(waiting_, {}), s);
    return;
  }
  ++context_;
  under_way_ = true;
  round_began_ = now;
  in_round_ = std::exchange(waiting_, {});
}

void ReadQueue::HurryLate(raft::Raft& raft) {
  if (under_way_ && clock_.Monotonic() - round_began_ >= kLate) raft.AskAll();
}

std::optional<ReadBatch> ReadQueue::Finish(const raft::ReadState& state) {
  if (!under_way_ || state.context != context_) return std::nullopt;
  under_way_ = false;
  const auto reads = static_cast<double>(in_round_.size());
  if (state.by_lease) {
    metrics_.lease_reads.Increment(reads);
  } else {
    round_ended_ = clock_.Monotonic();
    metrics_.read_index_seconds.Observe(Seconds(round_ended_ - round_began_));
    metrics_.reads_per_round.Observe(reads);
  }
  return ReadBatch{state.index, std::exchange(in_round_, {})};
}

void ReadQueue::RoundLost(uint64_t context) {
  if (!under_way_ || context != context_) return;
  under_way_ = false;
  Add(std::exchange(in_round_, {}));
}

void ReadQueue::FailAll(const absl::Status& status) {
  under_way_ = false;
  FailReads(std::exchange(in_round_, {}), status);
  FailReads(std::exchange(waiting_, {}), status);
}

}  // namespace kdb::raftnode

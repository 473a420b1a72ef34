// Reads of one group on their way: batches that wait, of which the last takes more, and those in
// flight. Reads change nothing: a batch is sent again, to any member, until it is answered. It is
// answered as a whole: no read should be in one window with others that take much longer.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "pkg/routing/shard_op.h"

namespace kdb::routing {

struct ReadBatch {
  uint64_t id = 0;
  std::vector<OpPtr> ops;
  size_t bytes = 0;
  size_t load = 0;  // the sum of its ops' `room`
  bool outstanding = false;
  int breaks = 0;  // connections that broke while a member had it
};

class ReadWindow {
 public:
  // The ids of batches are `first_id` and every kIdStep-th behind it: windows side by side share
  // none.
  static constexpr uint64_t kIdStep = 2;
  ReadWindow(size_t max_ops, size_t max_bytes, uint64_t first_id)
      : max_ops_(max_ops), max_bytes_(max_bytes), next_id_(first_id) {}

  // The id of the batch that the next Add goes to.
  uint64_t forming() const { return TakesMore() ? waiting_.back().id : next_id_; }
  void Add(OpPtr op);

  bool empty() const { return in_flight_.empty() && waiting_.empty(); }
  // Ops that Next would move, or a whole batch's worth.
  size_t waiting() const;
  // Of the batches that wait.
  size_t load() const { return load_; }
  std::deque<ReadBatch>& in_flight() { return in_flight_; }
  // Moves the next batch to in_flight(); nullptr when there is none.
  ReadBatch* Next();
  // The oldest batches that were not sent and of which every op is unwanted.
  std::vector<OpPtr> TakeUnwanted();
  // Those in flight, too.
  std::vector<OpPtr> TakeAll();
  // The batch with this id, no longer in flight; no ops when it is not there.
  ReadBatch Take(uint64_t id);
  bool AnyOutstanding() const;
  void NoteLinkLost();
  // Call it before NoteLinkLost if the member may have died. Returns the reads that may have killed
  // it, and another before. They are not sent again.
  std::vector<OpPtr> TakeSuspects();

 private:
  bool TakesMore() const;

  const size_t max_ops_;
  const size_t max_bytes_;
  uint64_t next_id_;
  size_t load_ = 0;
  std::deque<ReadBatch> waiting_;
  std::deque<ReadBatch> in_flight_;
};

}  // namespace kdb::routing

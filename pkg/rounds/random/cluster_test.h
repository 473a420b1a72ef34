// For the random test: groups whose slots move, and the catalogs that tell routers about it. It
// also stands in for the leaders that settle loans.
#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "pkg/rounds/random/move_test.h"
#include "pkg/shard/slot_table.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::rounds::random_test {

struct ClusterShape {
  std::vector<uint32_t> levels;  // one for each group
  size_t owners = 1;             // the first groups start with equal ranges of slots
  kv::Rules rules = {};
  bool late_catalogs = false;  // they take long, and many never come
};

class Cluster {
 public:
  using Subscriber = std::function<void(std::shared_ptr<const shard::SlotTable>)>;

  Cluster(testing::SimLoop& loop, const Clock& clock, const ClusterShape& shape,
          const Group::Observer& observer);

  // It gets the first catalog at once.
  void Subscribe(Subscriber subscriber);
  Group& group(uint64_t gid) { return groups_.at(gid - 1); }
  std::deque<Group>& groups() { return groups_; }
  Group& AnyGroup() { return groups_[loop_.random().Uniform(groups_.size())]; }

  // Moves the slot to a random group, or gives up after the freeze.
  void MoveAnywhere(shard::Slot slot);
  // Empties a group, and retires it when it has no sessions, or after a while.
  void ScaleIn();
  // Ends the loans and decisions that proxies have left open, from now on.
  void KeepSettling();
  // A router has asked for a catalog. A cancelled move back makes a group forget where a slot went.
  void PublishSoon();

  bool HasOpenRounds();
  int moved() const { return moved_; }
  bool retired() const { return retired_; }

 private:
  std::chrono::milliseconds UpTo(uint64_t ms);
  void StartMove(std::vector<shard::Slot> slots, Group& to, bool cancelled);
  // Waits at most `patience` milliseconds for open rounds, and cancels the move after that.
  void FinishMove(const Move& move, int patience);
  void EndMove(const Move& move);
  void Drain(int patience);
  void Settle(const wire::LoanId& id, Group& lender);
  void Publish();
  std::shared_ptr<const shard::SlotTable> Table();

  testing::SimLoop& loop_;
  const Clock& clock_;
  const bool late_catalogs_;
  std::deque<Group> groups_;
  std::vector<Subscriber> subscribers_;
  std::array<shard::SlotOwner, shard::kSlots> owners_;
  std::set<shard::Slot> moving_;
  uint64_t epoch_ = 1;
  uint64_t version_ = 0;
  int moved_ = 0;
  bool publishing_ = false;
  bool leaving_ = false;
  bool retired_ = false;
};

}  // namespace kdb::rounds::random_test

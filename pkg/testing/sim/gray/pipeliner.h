// A connection that sends one pipeline after another: deletes, other writes, reads and
// transactions. No command spans groups. All pipeliners use the same two keys in each group.
#pragma once

#include <array>
#include <deque>
#include <string>
#include <vector>

#include "pkg/routing/line/lines.h"
#include "pkg/testing/sim/gray/crowd.h"

namespace kdb::sim {

// Not thread-safe.
class Pipeliner final : public routing::LineClient {
 public:
  // Starts to send, to the groups `gids` in turn. The proxy has a catalog, and keeps running. The
  // loop does not run after the end of this object.
  Pipeliner(World& world, SimProxy& proxy, const std::vector<uint64_t>& gids);

  void Stop() { stopped_ = true; }
  // Counts the pipelines since the last call. One fails by an error, or by taking over a second.
  Crowd::Tally TakeTally();

 private:
  using Keys = std::array<std::string, 2>;
  // Several commands are a transaction.
  using Step = std::vector<routing::QueuedCommand>;

  void Begin();
  Step Draw(const Keys& keys, bool only_deletes);
  void SendSteps();
  void OnReply(const routing::Reply& reply);
  bool IsLate() const;

  void OnTurn() override { SendSteps(); }
  void OnRefused(routing::Reply reply) override;

  World& world_;
  SimProxy& proxy_;
  Random random_;
  std::vector<Keys> keys_;  // of each group
  routing::ClientHandle handle_;
  std::deque<Step> unsent_;
  size_t unanswered_ = 0;  // with the unsent steps
  bool has_error_ = false;
  testing::SimLoop::Duration began_{};
  Crowd::Tally tally_;
  bool stopped_ = false;
};

}  // namespace kdb::sim

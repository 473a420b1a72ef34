// Faults that wait for their moment: chance alone hardly ever meets it.
#include <algorithm>
#include <iterator>
#include <utility>

#include "pkg/testing/sim/faults.h"

namespace kdb::sim {

using raft::MessageType;
using std::chrono::milliseconds;

// Mostly the victim is back before those who rely on its promise have got far.
void Faults::Ambush() {
  if (world_.scenario.moves && !straggler_.has_value() && random_.OneIn(2)) {
    straggler_ = {
        .number = ++stragglers_, .skips = random_.Uniform(8), .patience = 2 + random_.Uniform(3)};
    return;
  }
  constexpr MessageType kPromises[] = {MessageType::kVoteReply, MessageType::kVote,
                                       MessageType::kAppendReply, MessageType::kAppend};
  trap_ = {.promise = kPromises[random_.Uniform(std::size(kPromises))],
           .off = Between(milliseconds(0), milliseconds(random_.OneIn(4) ? 1000 : 20))};
}

void Faults::OnSent(testing::EndpointId from, const raft::Message& m) {
  if (!trap_.has_value() || m.type != trap_->promise || m.reject || healed_) return;
  const Duration off = std::exchange(trap_, std::nullopt)->off;
  SimServer& server = ServerAt(from);
  // Not here: this is a task of the process that ends.
  world_.loop.After(Duration(0), [this, &server, off] {
    world_.trace.Note("faults", "ambush of {}", server.name());
    server.Stop(End::kPowerOff);
    world_.loop.After(off, [this, &server] {
      if (!healed_) server.Start();
    });
  });
}

bool Faults::HoldBack(testing::EndpointId from, const std::function<void()>& send) {
  if (!straggler_.has_value()) return false;
  Straggler& straggler = *straggler_;
  const auto release = [this, number = straggler.number] { ReleaseHeld(number); };
  if (straggler.held.empty()) {
    if (healed_ || straggler.skips-- > 0) return false;
    straggler.from = from;
    world_.trace.Note("faults", "what the mover of {} sends is held back", ServerAt(from).name());
    world_.loop.After(milliseconds(1), [this, from] {
      SimMember* member = ServerAt(from).member();
      if (member == nullptr || healed_) return;
      for (raft::NodeId voter : member->group().membership().conf.voters) {
        if (voter != member->self().id) return member->node().TransferLeader(voter, [](auto) {});
      }
    });
    world_.loop.After(milliseconds(1000), release);
  }
  if (from == straggler.from) {
    straggler.held.push_back(send);
    return true;
  }
  if (--straggler.patience == 0) world_.loop.After(Duration(0), release);
  return false;
}

void Faults::ReleaseHeld(uint64_t number) {
  if (!straggler_.has_value() || straggler_->number != number) return;
  const Straggler straggler = *std::exchange(straggler_, std::nullopt);
  world_.trace.Note("faults", "{} held frames go on", straggler.held.size());
  for (const std::function<void()>& send : straggler.held) send();
}

SimServer& Faults::ServerAt(testing::EndpointId endpoint) const {
  return **std::find_if(cluster_.servers().begin(), cluster_.servers().end(),
                        [endpoint](const SimServer* s) { return s->endpoint() == endpoint; });
}

}  // namespace kdb::sim

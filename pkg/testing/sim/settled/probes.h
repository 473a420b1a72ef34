// Checks through the clients that a healed cluster serves.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Simulated time after the heal within which each client must get answers again: an election, the
// back-off of the proxies' links and their patience with a silent leader.
inline constexpr std::chrono::seconds kProgressLimit{15};
// Between looks at what should go on by itself.
inline constexpr std::chrono::milliseconds kLookPause{200};

// Its functions run the loop. Not thread-safe.
class Probes {
 public:
  // Client::ReadAll or Client::WriteAll.
  using Use = void (Client::*)();

  // All outlive it.
  Probes(World& world, const OpLog& log, const std::vector<std::unique_ptr<Client>>& clients)
      : world_(world), log_(log), clients_(clients) {}

  // The clients must be running.
  bool EachIsAnswered();

  // For these two, the clients must be stopped. A proxy may still look for the leader of a group
  // that its clients did not need since the heal, so the first reads are repeated.
  bool ReadFirst();
  bool AllSucceed(Use use) { return AllDo(use) || (MayStep() && AllDo(use)); }

  // Log time may yet step forward, with other members or after clocks jumped. A command whose
  // deadline was set by the old time is then late.
  bool MayStep() const;

 private:
  bool AllDo(Use use);

  World& world_;
  const OpLog& log_;
  const std::vector<std::unique_ptr<Client>>& clients_;
};

}  // namespace kdb::sim

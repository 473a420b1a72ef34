// Clients that arrive at a fixed rate, however slow the group is. Each request increments one
// counter, and each attempt uses a new connection, which waits in the router's line.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/testing/sim/sim_proxy.h"

namespace kdb::sim {

// Returns a key that begins with `stem`. The router knows the group's slots.
std::string KeyAtGroup(const routing::Router& router, uint64_t gid, std::string_view stem);

// An attempt that runs after its retry is a problem of the world. Not thread-safe.
class Crowd {
 public:
  using Duration = testing::SimLoop::Duration;

  struct Habits {
    uint64_t gid = 1;
    int rate = 1;                                 // requests a second
    Duration patience = std::chrono::seconds(1);  // a client then hangs up
    int retries = 0;
  };
  // Counts the requests that have ended.
  struct Tally {
    uint64_t served = 0;
    uint64_t failed = 0;
  };

  // Starts to send. The proxy has a catalog, and keeps running. The loop does not run after the end
  // of this object.
  Crowd(World& world, SimProxy& proxy, const Habits& habits);
  ~Crowd();

  void Stop() { stopped_ = true; }
  // Returns the tally since the last call.
  Tally TakeTally();

 private:
  class Attempt;
  struct Request {
    int attempts = 0;
    std::map<int, int64_t> counts;  // the replies, by attempt
  };

  void Arrive();
  void Try(Request& request);
  void NoteCount(Request& request, int attempt, int64_t count);

  World& world_;
  SimProxy& proxy_;
  const Habits habits_;
  const std::string key_;
  Random random_;
  std::deque<Request> requests_;
  std::vector<std::unique_ptr<Attempt>> attempts_;
  Tally tally_;
  bool stopped_ = false;
};

}  // namespace kdb::sim

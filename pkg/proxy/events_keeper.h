// Each shard group keeps notify-keyspace-events for itself (kdb.setevents). One that joins later
// has none: this gives it the setting of the others. It does the same for kdb.setidmp.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/router.h"
#include "pkg/shard/slot_table.h"

namespace kdb::proxy {

// On the router's executor. Several proxies may do this at once.
class EventsKeeper {
 public:
  // Between two looks at the groups, of which the second sees whether the setting was changed
  // meanwhile.
  static constexpr std::chrono::seconds kPause{1};

  // `get` replies with the argument of `set`, or with null if the group was never told any.
  explicit EventsKeeper(routing::Router& router, const redis::Command& get = redis::kKdbEvents,
                        const redis::Command& set = redis::kKdbSetEvents)
      : router_(router), get_(get), set_(set) {}

  // Looks at all groups when one is new.
  void SetCatalog(const shard::SlotTable& table);
  // Several times a second.
  void Turn(Clock::Duration now);
  // Asks no more: the router is to become idle.
  void Stop();

 private:
  enum class State { kNoAnswer, kNeverSet, kSet };
  struct Answer {
    State state = State::kNoAnswer;  // it has no leader
    std::string letters = {};
  };

  void Ask(uint64_t gid);
  void Judge();
  void Tell(uint64_t gid, const std::string& letters);

  routing::Router& router_;
  const redis::Command& get_;
  const redis::Command& set_;
  routing::ClientHandle order_;
  std::vector<uint64_t> groups_;  // that own slots
  std::set<uint64_t> joined_;     // had no setting, and may not have that of the others yet
  std::map<uint64_t, Answer> answers_;
  size_t missing_ = 0;  // answers
  bool wanted_ = false;
  bool stopped_ = false;
  Clock::Duration asked_at_{};
};

}  // namespace kdb::proxy

// A client that writes keys and fields with a TTL, reads them, and carries them to other groups.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/expiry/judge.h"
#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {

// It follows a few values at a time, through all proxies, and records them in World::ttl_lives.
// After a command of unknown outcome it takes new keys, so that a late write disturbs no later
// value. The keys share the slots of Client's keys, which move often. Not thread-safe.
class TtlClient {
 public:
  // Both outlive it, and it outlives what it leaves in the loop.
  TtlClient(World& world, const Cluster& cluster);

  void Start() { stopped_ = !world_.scenario.ttls; }
  void Stop() { stopped_ = true; }
  // While this is false, each command has one key.
  void SetCrossing(bool crosses) { crosses_ = crosses; }
  // Sends one command with this chance, unless it is stopped.
  void Step(uint64_t one_in);

  // Counts the replies that showed whether a value was there.
  size_t sightings() const { return sightings_; }

 private:
  using Time = Timeline::Time;

  struct Lane {
    std::optional<size_t> life;  // in World::ttl_lives; nullopt: the next step writes a value
    std::string key;             // empty: the next write takes new keys
    std::string target;          // of RENAME and COPY
    bool is_field = false;
    SimProxy* proxy = nullptr;  // not null: a command is under way there
    uint64_t proxy_life = 0;
  };
  // Gets the reply to the first command, which was sent at `began`.
  using Then = std::function<void(Time began, const resp::Reply&)>;

  void Write(Lane& lane, SimProxy& proxy);
  void ReadTime(Lane& lane, SimProxy& proxy);
  void ReadAcrossGroups(Lane& lane, SimProxy& proxy);
  void Carry(Lane& lane, SimProxy& proxy);
  void See(const Lane& lane, Time began, bool present, std::optional<int64_t> told_ms = {});
  TtlLife& LifeOf(const Lane& lane) { return world_.ttl_lives[lane.life.value()]; }

  // Several commands go as a transaction. `then` is not called after an error that a fault causes.
  void Send(Lane& lane, SimProxy& proxy, std::vector<Words> commands, Then then);
  void OnReply(Lane& lane, Time began, const resp::Reply& reply, const Then& then);
  // Returns a command for one of a few other keys.
  Words Companion();
  std::string NewKey();

  World& world_;
  const Cluster& cluster_;
  Random random_;
  Words tags_;
  Words companions_;
  std::array<Lane, 8> lanes_;
  size_t sightings_ = 0;
  bool stopped_ = true;
  bool crosses_ = true;
};

}  // namespace kdb::sim

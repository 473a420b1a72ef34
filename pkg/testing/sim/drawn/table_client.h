// Clients that draw their commands from the whole command table. No model judges their replies:
// they are there so that replicas, moves and backups meet every kind of data.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "pkg/testing/commands/command_drawer.h"
#include "pkg/testing/sim/cluster.h"

namespace kdb::sim {

// Whether the key belongs to these clients. Other clients have no such keys.
bool IsDrawnKey(std::string_view key);

// In a scenario without `drawn` nothing happens. Not thread-safe.
class TableClients {
 public:
  // Both outlive it, and it outlives what it leaves in the loop.
  TableClients(World& world, Cluster& cluster);

  // How many keys they may have in database 0.
  static size_t MostKeys(const Scenario& scenario);

  void Start();
  void Stop() { stopped_ = true; }
  // Writes keys, and hashes whose fields expire one after the other within `span`.
  void WriteExpiring(std::chrono::milliseconds span);

  // No command waits for its reply.
  bool idle() const;
  // The names of the rows that got a reply that is no error.
  const std::set<std::string>& succeeded() const { return succeeded_; }

 private:
  using Args = std::vector<std::string>;
  struct Connection {
    SimProxy& proxy;
    std::string name;
    routing::ClientHandle order = {};
    uint64_t life = 0;  // of the proxy
    size_t under_way = 0;
    bool scheduled = false;
  };
  using Then = std::function<void(const std::string& reply)>;

  testing::CommandDrawer NewDrawer(std::vector<int> databases, bool may_wipe);
  void ScheduleStep(Connection& connection);
  // Returns false if its proxy is down.
  static bool Connect(Connection& connection);
  void Step(Connection& connection);
  void Send(Connection& connection, routing::ClientMode mode, const Args& args);
  void Submit(Connection& connection, routing::ClientMode mode, const Args& args,
              routing::ReplyDone done);
  // Watches the keys of the first command, if `watch` is set.
  void Transact(Connection& connection, routing::ClientMode mode, std::vector<Args> commands,
                bool watch);
  void Execute(Connection& connection, routing::ClientMode mode, const std::vector<Args>& commands,
               std::vector<routing::WatchedKey> watches);
  // Calls `submit` on the proxy's thread, checks the reply, and gives it to `then`.
  void Post(Connection& connection, const Args& shown,
            std::function<void(routing::ReplyDone)> submit, Then then);
  int64_t NowMs() const;

  World& world_;
  Random random_;
  testing::CommandDrawer in_database_0_;
  testing::CommandDrawer in_own_databases_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::set<std::string> succeeded_;
  uint64_t calls_ = 0;
  uint64_t last_waiter_ = 1000;  // consumers of queues have lower numbers
  bool stopped_ = true;
};

}  // namespace kdb::sim

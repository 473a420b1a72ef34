// A connection from a client to a server over the simulated network, both ends of it.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "pkg/testing/sim/pipe.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

class SimServer;

// Shared: messages under way and callbacks of the server hold it. Not thread-safe.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  virtual ~Connection() = default;

  // --- The client's end.
  // The client left and is told nothing more; what is under way may still arrive.
  void Abandon();
  // The connection breaks: both ends see it.
  void Break(const std::string& why);
  bool abandoned() const { return abandoned_; }
  // The client left, or knows that it broke.
  bool over() const { return abandoned_ || broken_; }

  // --- The server's end.
  // The server's life ended; the client hears of it only when the host tells it (`reset`).
  void CloseAtServer(bool reset);
  // This server leads no more.
  virtual void Announce(const std::string& /*leader*/) {}

 protected:
  using Call = std::function<void(SimServer&)>;

  // `server`: who answers at the address; null: nobody.
  Connection(World& world, testing::EndpointId client, SimServer* server);
  // Once, right after the construction.
  void Open();

  // `call` runs where the server is, if it lives when that arrives.
  void ToServer(Call call);
  // `answer` runs where the client is, unless it left.
  void ToClient(std::function<void()> answer);
  // At the client, once: the end.
  virtual void OnBroken(const std::string& why) = 0;
  World& world() { return world_; }
  bool closed_at_server() const { return closed_at_server_; }

 private:
  void ArriveAtServer(const Call& call);
  void Reset();
  void BreakAtClient(const std::string& why);

  World& world_;
  const testing::EndpointId client_;
  SimServer* const server_;
  std::shared_ptr<Pipe> to_server_;  // null: there is no server
  std::shared_ptr<Pipe> to_client_;
  bool abandoned_ = false;
  bool broken_ = false;
  bool accepted_ = false;
  bool closed_at_server_ = false;
};

}  // namespace kdb::sim

// A client's connection to a router. It sends pipelines and records them.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/routing/router.h"
#include "pkg/testing/sim/order/workload.h"

namespace kdb::order {

// Not thread-safe: it runs on the router's executor.
class Connection {
 public:
  // All outlive the connection, except that the router may end first if its tasks end with it.
  struct Parts {
    routing::Router& router;
    Executor& executor;
    History& history;
    Workload& workload;
    // Gets a call's number when it is sent, and again when it is answered.
    std::function<void(size_t)> trace;
  };

  Connection(Parts parts, Random random);

  void SendPipeline();
  // Sends the reads that the judge needs at the end.
  void ReadAllLogs();
  // The client vanishes. Only the destructor may follow.
  void Close();
  size_t under_way() const;

 private:
  using Then = std::function<void(const Call&, const resp::Reply&)>;

  void SendScriptBurst();
  void SendDeletes();
  void SendWatched();
  void WriteBesideReader();
  void WriteBesideLoan();
  void PollFamily(size_t family, int times);
  // A second connection to the same router.
  Connection& Consumer();
  // `then` runs in a task of its own, and only if the call succeeds.
  void Send(Call call, Then then = {}, std::vector<routing::WatchedKey> watches = {});
  void Submit(const Call& call, std::vector<routing::WatchedKey> watches, routing::ReplyDone done);
  void OnReply(size_t number, const std::string& bytes, const Then& then);
  void LookForDataBefore(size_t number);
  void Later(std::function<void()> task);

  const Parts parts_;
  Random random_;
  const size_t id_;
  size_t family_ = kSharedFamily;
  routing::ClientHandle client_;
  std::deque<size_t> undelivered_;
  std::set<std::string> known_scripts_;
  std::unique_ptr<Connection> consumer_;
  // Shared with posted tasks, which may outlive the connection.
  const std::shared_ptr<size_t> posted_ = std::make_shared<size_t>(0);
};

}  // namespace kdb::order

// Command streams (routing::ShardLink to server::KvReplica) over the simulated network: what
// frame_shard_link and command_stream do in servers.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "pkg/routing/shard_link.h"
#include "pkg/testing/sim/connection.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

// Not thread-safe.
class Stream final : public Connection {
 public:
  // `server`: null when nobody is at the address. The handler is called on `executor`.
  static std::shared_ptr<Stream> Open(World& world, testing::EndpointId proxy,
                                      testing::SimExecutor& executor, SimServer* server,
                                      routing::ShardLinkHandler& handler);

  void SendWrite(std::string batch);
  void SendRead(uint64_t id, std::string batch);
  void OpenSession(uint64_t request_id);
  void CloseSession(uint64_t session);

  void Announce(const std::string& leader) override;

  // These run just before the handler gets any answer.
  std::function<void()> on_answer = [] {};
  // This one runs after on_answer, with the reply to a batch of writes.
  std::function<void(std::string_view)> on_write_reply = [](std::string_view /*reply*/) {};

 private:
  using Answer = std::function<void(routing::ShardLinkHandler&)>;

  Stream(World& world, testing::EndpointId proxy, testing::SimExecutor& executor, SimServer* server,
         routing::ShardLinkHandler& handler);

  std::shared_ptr<Stream> Self() { return std::static_pointer_cast<Stream>(shared_from_this()); }
  // `call` is not made by a server that is no member: the stream ends.
  void ToReplica(Call call);
  void ToProxy(Answer answer);
  // Sends the level if it has changed. Every answer does that first.
  void TellApplyLevel(uint32_t level);
  // Until the upgrade is done, a leader also sends its level unasked, as real servers do: a proxy
  // that refuses all of its commands gets no answers.
  void WatchApplyLevel(SimServer& server);
  void OnBroken(const std::string& why) override;

  testing::SimExecutor& executor_;
  routing::ShardLinkHandler& handler_;
  uint32_t told_level_ = 0;
  bool watches_level_ = false;
};

}  // namespace kdb::sim

// A call to a server and its answer over the simulated network, as gRPC carries them.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "pkg/testing/sim/sim_server.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

inline constexpr uint64_t kCallsPerLostAnswer = 8;

// `Reply`: made of an absl::Status, too.
template <typename Reply>
using Answer = std::function<void(Reply)>;

// `serve` runs where the server is, and answers then or later; `answer` runs where the caller is,
// or never. One answer in `calls_per_loss` is lost although the call took effect.
template <typename Reply>
void CallServer(World& world, testing::EndpointId caller, const std::string& address,
                std::function<void(SimServer&, Answer<Reply>)> serve, Answer<Reply> answer,
                uint64_t calls_per_loss = kCallsPerLostAnswer) {
  SimServer* server = world.HostAt(address);
  if (server == nullptr) return answer(absl::UnavailableError("no such host"));
  auto send = [&world, caller, server, answer = std::move(answer)](Reply reply) {
    world.network.SendReliably(server->endpoint(), caller,
                               [answer, reply = std::move(reply)] { answer(reply); });
  };
  auto respond = [&world, server, send, calls_per_loss](Reply reply) {
    if (!server->running()) return;  // it is ending: a dead process answers nothing
    const bool lost = world.loop.random().OneIn(calls_per_loss);
    send(lost ? Reply(absl::UnavailableError("connection reset")) : std::move(reply));
  };
  world.network.SendReliably(caller, server->endpoint(),
                             [server, serve = std::move(serve), send, respond] {
                               if (server->running()) return serve(*server, respond);
                               if (server->powered()) send(absl::UnavailableError("refused"));
                             });
}

}  // namespace kdb::sim

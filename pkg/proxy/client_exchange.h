// Runs client requests at all proxies. They travel as signals, which no client can publish or
// subscribe to. Every proxy takes the signal `client requests`, and one of its own for answers.
//
//   request  proxy (8 bytes), number, EncodeClientRequest
//   answer   proxy (8 bytes), the request's number, part, parts, count, (id, line with its
//   length)...
//
// Other numbers are varints.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/obs/metrics.h"
#include "pkg/proxy/client_request.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::proxy {

// A request waits this long for other proxies.
inline constexpr std::chrono::seconds kProxyPatience{1};
// The lines of a longer answer go in several parts.
inline constexpr size_t kAnswerPartBytes = 1 << 20;

// Thread-safe.
class ClientExchange final : public ClusterClients, public pubsub::Receiver {
 public:
  // All outlive it. `proxy` is a random number, which tells this proxy from the others.
  struct Parts {
    ClientDirectory& clients;
    pubsub::Uplink& uplink;
    const Clock& clock;
    const ProxyInfo& info;
    obs::Registry& metrics;
    uint64_t proxy;
  };

  explicit ClientExchange(const Parts& parts);
  // Call it before Run, once the uplink runs. `receiver` is its number there.
  void Start(size_t receiver, Executor& executor);

  void Run(uint64_t caller, ClientRequest request, ClientAnswerDone done) override;
  void Deliver(std::vector<pubsub::Happening> happenings) override;

 private:
  // A request that other proxies have yet to answer.
  struct Gathering {
    ClientAnswer sum;
    ClientAnswerDone done;
    uint64_t enough;  // the count at which no proxy can add anything
    std::map<uint64_t, std::map<uint64_t, ClientAnswer>> parts = {};  // by proxy and part
    uint64_t answered = 0;               // proxies whose parts are all in `sum`
    bool echoed = false;                 // this proxy is among the request's receivers
    std::optional<uint64_t> asked = {};  // other proxies, once the broker has counted them
  };

  struct SeenRequest {
    uint64_t proxy;
    uint64_t number;
    bool sets_pause;  // it begins or ends a pause
  };

  void Publish(std::string signal, std::string payload, uint64_t number);
  void Answer(uint64_t proxy, uint64_t number, const ClientAnswer& answer);

  // --- On the executor.
  void Ask(const ClientRequest& request, Gathering gathering);
  void OnRequest(std::string_view payload);
  void OnAnswer(std::string_view payload);
  void OnOutcome(const pubsub::Outcome& outcome);
  void EndIfComplete(uint64_t number);
  // Answers with what has come, unless the request has ended.
  void End(uint64_t number);

  const Parts parts_;
  obs::Counter& unanswered_;
  size_t receiver_ = 0;
  Executor* executor_ = nullptr;

  // Used on the executor only.
  uint64_t last_number_ = 0;
  std::map<uint64_t, Gathering> gatherings_;  // by number
  // The latest requests, because a signal may arrive twice, or after a newer one.
  std::deque<SeenRequest> seen_;
};

}  // namespace kdb::proxy

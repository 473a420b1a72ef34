// Carries invalidations to the client that CLIENT TRACKING names with REDIRECT. That client may be
// on another thread or another proxy.
//
// The upper bits of a client's id are a random number of its proxy. Each proxy takes a signal that
// is named after this number, and other proxies publish to it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/random.h"
#include "pkg/proxy/client_list.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::proxy {

// Thread-safe.
class Redirects final : public pubsub::Receiver {
 public:
  // `error` is an encoded reply, or empty if the client may be used.
  using Checked = std::function<void(std::string error)>;
  // If the other proxy has got a check and is silent for this long, the client counts as present.
  static constexpr std::chrono::milliseconds kCheckPatience{500};

  // Both references outlive it.
  Redirects(ClientList& clients, pubsub::Uplink& uplink, Random random);
  // Call it once the uplink runs. `receiver` is its number there.
  void Start(size_t receiver, Executor& executor);

  // Ids stay below 2^53, so that JavaScript and Lua can hold them.
  uint64_t NewClientId();
  uint64_t next_client_id() const { return next_id_.load(); }

  // Prepares client `to` for the invalidations of `from`. It trusts a proxy that runs but does
  // not answer within kCheckPatience. `done` may be called on any thread.
  void Check(uint64_t from, uint64_t to, Checked done);
  // `keys` is a key list. If `to` is gone, `from` learns that its redirection is broken.
  void Send(uint64_t from, uint64_t to, std::string_view keys);

  void Deliver(std::vector<pubsub::Happening> happenings) override;

 private:
  enum class Kind : uint8_t { kPrepare = 1, kInvalidate = 2, kBroken = 3, kPrepared = 4 };
  struct Letter {
    Kind kind;
    uint64_t from;
    uint64_t to;
    std::string keys = {};

    // An answer goes back to the tracking client.
    bool is_answer() const { return kind == Kind::kBroken || kind == Kind::kPrepared; }
    uint64_t addressee() const { return is_answer() ? from : to; }
  };
  struct OpenCheck {
    uint64_t number;
    uint64_t to;
    Checked done;
  };

  bool IsLocal(uint64_t id) const { return id >= first_id_ && id < next_id_.load(); }
  void Listen(uint64_t id);
  void Route(Letter letter);
  void Publish(const Letter& letter, uint64_t check);
  void HandOut(Letter letter, std::function<void(bool found)> done);

  // --- On the executor.
  void Take(const pubsub::Happening& happening);
  void Receive(std::string_view payload);
  void OnOutcome(const pubsub::Outcome& outcome);
  void OnCheckSent(const pubsub::Outcome& outcome);
  // Returns false if `from` has no such check open.
  bool EndCheck(uint64_t from, uint64_t to, std::string error);

  ClientList& clients_;
  pubsub::Uplink& uplink_;
  const uint64_t first_id_;
  std::atomic<uint64_t> next_id_;
  size_t receiver_ = 0;
  Executor* executor_ = nullptr;

  // Used on the executor only.
  uint64_t last_check_ = 0;
  absl::flat_hash_map<uint64_t, OpenCheck>
      checks_;                 // by the tracking client, which has one at most
  std::set<uint64_t> missed_;  // remote clients that may have missed an invalidation
};

}  // namespace kdb::proxy

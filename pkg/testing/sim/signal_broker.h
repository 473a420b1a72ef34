// The broker that sends a kv member's signals to blocked clients. It follows the member's terms and
// hands its feeds over to the next leader, as pubsub::BrokerServer does on threads.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "pkg/base/periodic.h"
#include "pkg/kv/message_listener.h"
#include "pkg/testing/sim/broker_stream.h"

namespace kdb::sim {

// Not thread-safe.
class SignalBroker final : public kv::MessageListener {
 public:
  // `executor` outlives it.
  SignalBroker(Executor& executor, std::function<std::string()> leader_address);

  // The member leads in `term` from now on; 0: in none.
  void SetLeading(uint64_t term);
  // The term in which it takes new feeds; 0: none.
  uint64_t leads_in() const { return leads_ ? term_ : 0; }
  SimBroker& feeds() { return feeds_; }

  bool Wants(raft::Term term) const override { return term == term_; }
  void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) override;
  void OnTerm(raft::Term term) override;

 private:
  // `next_term` is 0 if signals of this term may be missing.
  void EndTerm(uint64_t next_term);
  void Tick();

  const std::function<std::string()> leader_address_;
  SimBroker feeds_;
  uint64_t term_ = 0;  // whose signals it sends
  bool leads_ = false;
  int handing_over_for_ = 0;  // ticks
  Periodic tick_;
};

}  // namespace kdb::sim

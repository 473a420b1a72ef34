// Passes the messages of executed log entries to the broker. Each is published by the member that
// led in its entry's term, also when that member has just stopped leading.
#pragma once

#include <cstdint>
#include <vector>

#include "pkg/kv/message_listener.h"
#include "pkg/pubsub/broker_server.h"

namespace kdb::server {

class LoggedMessages final : public kv::MessageListener {
 public:
  // `broker` outlives it. It is null where there are no subscribers.
  explicit LoggedMessages(pubsub::BrokerServer* broker) : broker_(broker) {}

  bool Wants(raft::Term term) const override {
    return broker_ != nullptr && broker_->term() == term;
  }
  bool WantsChangedKeys() const override { return broker_->wants_changed_keys(); }
  void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) override;
  void OnTerm(raft::Term term) override {
    if (broker_ != nullptr) broker_->NoteApplied(term);
  }

 private:
  pubsub::BrokerServer* const broker_;
};

}  // namespace kdb::server

#include "pkg/testing/sim/signal_broker.h"

#include <utility>

#include "pkg/pubsub/limits.h"

namespace kdb::sim {

SignalBroker::SignalBroker(Executor& executor, std::function<std::string()> leader_address)
    : leader_address_(std::move(leader_address)),
      feeds_(executor),
      tick_(executor, pubsub::kReassureEvery, [this] { Tick(); }) {}

void SignalBroker::SetLeading(uint64_t term) {
  if (term != 0 && term != term_) {
    if (term_ != 0) EndTerm(0);
    term_ = term;
    feeds_.broker().StartTerm();
  }
  leads_ = term != 0;
  if (leads_) handing_over_for_ = 0;
}

void SignalBroker::OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) {
  std::vector<pubsubpb::Message> signals;
  for (exec::Outbox::Message& message : messages) {
    if (!message.signal) continue;
    signals.emplace_back().set_kind(pubsubpb::SIGNAL);
    signals.back().set_channel(std::move(message.channel));
    signals.back().set_payload(std::move(message.payload));
  }
  feeds_.broker().Publish(signals);
  if (dropped > 0) feeds_.broker().NoteGap();
}

void SignalBroker::OnTerm(raft::Term term) {
  if (term_ != 0 && term > term_) EndTerm(term);
}

void SignalBroker::EndTerm(uint64_t next_term) {
  term_ = 0;
  leads_ = false;
  pubsubpb::BrokerFrame last;
  last.mutable_not_leading()->set_leader_address(leader_address_());
  last.mutable_not_leading()->set_next_term(next_term);
  feeds_.broker().EndTerm(std::move(last));
}

void SignalBroker::Tick() {
  if (leads_ || term_ == 0) return;
  if (++handing_over_for_ > pubsub::kHandOverPatience / pubsub::kReassureEvery) EndTerm(0);
}

}  // namespace kdb::sim

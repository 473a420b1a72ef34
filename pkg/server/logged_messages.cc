#include "pkg/server/logged_messages.h"

#include <utility>

namespace kdb::server {

void LoggedMessages::OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) {
  std::vector<pubsubpb::Message> out(messages.size());
  for (size_t i = 0; i < messages.size(); ++i) {
    out[i].set_kind(messages[i].shard_channel ? pubsubpb::SHARD_CHANNEL : pubsubpb::CHANNEL);
    if (messages[i].signal) out[i].set_kind(pubsubpb::SIGNAL);
    out[i].set_channel(std::move(messages[i].channel));
    out[i].set_payload(std::move(messages[i].payload));
    out[i].set_writer(messages[i].writer);
    out[i].set_flushed_slots(messages[i].flushed_slots);
  }
  broker_->Publish(std::move(out), dropped);
}

}  // namespace kdb::server

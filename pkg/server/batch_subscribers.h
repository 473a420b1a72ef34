// Chooses the subscribers that a batch's log entry carries. The size of an entry must not grow with
// the cluster's subscriptions, unless one of its scripts needs them all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/pubsub/subscriber_table.h"
#include "pkg/redis/publishers.h"

namespace kdb::server {

// Every batch with a script gets a table of up to this size, so that no script is deferred.
inline constexpr size_t kSmallSubscriberBytes = 256;
// A longer argument of a script is taken for a message, and not for a channel.
inline constexpr size_t kLongestChannelArgument = 256;

struct SubscriberSources {
  const pubsub::SubscriberTable& table;
  const redis::Publishers& publishers;
  bool asked = false;  // a script has called PUBSUB lately
};

// Returns an encoded redis::SubscriberCounts, or nothing.
std::string SubscribersForBatch(std::string_view batch, const SubscriberSources& sources);

}  // namespace kdb::server

// How many clients subscribe to each name, as bytes. A leader puts them into a log entry, so that
// PUBSUB in a script gets the same answer on every replica. pkg/kv/FORMAT.md has the encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "pkg/redis/command.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::redis {

// Not thread-safe.
class SubscriberCounts {
 public:
  enum class Kind : uint8_t { kChannel = 0, kPattern = 1, kShardChannel = 2 };
  static constexpr size_t kMaxBytes = 64 << 10;

  // Returns false once the names take more than kMaxBytes. The counts then answer nothing.
  bool Add(Kind kind, std::string_view name, uint64_t subscribers);
  // Never empty.
  const std::string& encoded() const { return encoded_; }

  // Appends the reply to a subcommand of PUBSUB that has the flag kPubSub.
  static void Answer(std::string_view encoded, const Command& command,
                     std::span<const std::string_view> args, resp::ReplyWriter& reply);

 private:
  static constexpr char kTooMany = 0;
  static constexpr char kComplete = 1;

  std::string encoded_{kComplete};
};

}  // namespace kdb::redis

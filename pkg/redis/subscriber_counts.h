// How many clients subscribe to each name, as bytes. A leader puts them into a log entry, so that
// PUBSUB and PUBLISH get the same answer on every replica. pkg/kv/FORMAT.md has the encoding.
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
  // The first byte, which says which rows follow. A selection has all patterns and some channels.
  enum Scope : char {
    kTooMany = 0,   // none, or from kReceiverLevel on a selection; no entry can have all
    kComplete = 1,  // all
    // These two need kReceiverLevel. A later entry can have more.
    kWithheld = 2,  // none
    kSelected = 3,  // a selection
  };
  static constexpr size_t kMaxBytes = 64 << 10;

  static void AppendRow(std::string& out, Kind kind, std::string_view name, uint64_t subscribers);
  // Whether an op that needs more than `encoded` has should be deferred.
  static bool IsPartial(std::string_view encoded) {
    return encoded.starts_with(kWithheld) || encoded.starts_with(kSelected);
  }

  // Returns false once the names take more than kMaxBytes. The counts then answer nothing.
  bool Add(Kind kind, std::string_view name, uint64_t subscribers);
  // Never empty.
  const std::string& encoded() const { return encoded_; }

  // Appends the reply to a subcommand of PUBSUB that has the flag kPubSub.
  static void Answer(std::string_view encoded, const Command& command,
                     std::span<const std::string_view> args, resp::ReplyWriter& reply);

 private:
  std::string encoded_{static_cast<char>(kComplete)};
};

}  // namespace kdb::redis

// PUBSUB HELP. The rest of pub/sub is the subscribers' (subscriber.h).
#include "pkg/proxy/commands/local_command.h"

namespace kdb::proxy {

std::span<const LocalRow> PubsubRows() {
  static constexpr LocalRow kRows[] = {{"pubsub|help", ReplyHelp}};
  return kRows;
}

}  // namespace kdb::proxy

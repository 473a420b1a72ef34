// Pushes unique elements to the queues (queues.h). It also fills large keys and deletes or trims
// them, which leaves garbage.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {

// As QueueUser says.
class Producer final : public QueueUser {
 public:
  using QueueUser::QueueUser;

  // Pushes one element to a key that only one consumer waits for.
  void Reply(const QueueKey& key);
  struct TakenPush {
    std::string taker;    // the name of the later command
    bool failed = false;  // the push has got an error
  };
  // Pushes one element, and takes it away with the next command of the same pipeline. The result is
  // shared with the callbacks of the replies.
  std::shared_ptr<const TakenPush> PushAndTake(const QueueKey& key);
  // The keys of Reply that may still have their element.
  std::vector<QueueKey> UnreadReplies() const;

 private:
  void Step() override;
  void Push(const QueueKey& key, const Words& elements);
  void ChangeLargeKey(Pool pool);
  Words PushCommand(const QueueKey& key, const Words& elements);
  Words NewElements(uint64_t count);

  uint64_t elements_ = 0;
  std::vector<std::pair<QueueKey, std::string>> replies_;  // with their elements
};

}  // namespace kdb::sim

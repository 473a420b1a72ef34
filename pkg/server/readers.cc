#include "pkg/server/readers.h"

#include <utility>

namespace kdb::server {
namespace {

// Smaller replies are not counted: each proxy thread has only a few batches in flight.
constexpr size_t kUncountedReplyBytes = 256 << 10;
// A batch of replies that ends with the largest value fits.
constexpr size_t kUsualReplyBytes = 21 << 20;

}  // namespace

struct Readers::Tracked {
  Tracked(std::shared_ptr<Shared> counter, Payload bytes)
      : shared(std::move(counter)), reply(std::move(bytes)) {
    shared->reply_bytes.fetch_add(reply.size());
  }
  Tracked(const Tracked&) = delete;
  Tracked& operator=(const Tracked&) = delete;
  ~Tracked() {
    const size_t bytes = std::exchange(reply, {}).size();
    shared->reply_bytes.fetch_sub(bytes);
    // It posts under the lock, because the threads may be gone once it is closed.
    MutexLock lock(shared->mu);
    if (shared->large.waiting.empty() || shared->idle.empty() || !shared->has_room()) return;
    Executor* idle = shared->idle.back();
    shared->idle.pop_back();
    idle->Post([all = shared, idle] { Work(*all, idle); });
  }

  const std::shared_ptr<Shared> shared;
  Payload reply;
};

size_t Readers::room(ReadKind kind) const {
  if (kind == ReadKind::kLarge) return SIZE_MAX;
  return shared_->has_room() ? kUsualReplyBytes : kUncountedReplyBytes;
}

Payload Readers::Track(Payload reply) const {
  if (reply.size() <= kUncountedReplyBytes) return reply;
  const std::string_view view = reply.view();
  const auto tracked = std::make_shared<Tracked>(shared_, std::move(reply));
  return {std::shared_ptr<const std::string>(tracked, nullptr), view};
}

Readers::Readers(std::vector<Executor*> threads, Executor& raft, size_t max_reply_bytes)
    : raft_(raft), shared_(std::make_shared<Shared>(threads.size(), max_reply_bytes)) {
  MutexLock lock(shared_->mu);
  shared_->idle = std::move(threads);
}

void Readers::Post(Task read, ReadKind kind) {
  if (kind == ReadKind::kQuick) {
    {
      MutexLock lock(shared_->mu);
      if (shared_->closed) return;
      shared_->quick.push_back(std::move(read));
    }
    return raft_.Post([shared = shared_] { RunQuick(*shared); });
  }
  Executor* idle = nullptr;
  {
    MutexLock lock(shared_->mu);
    if (shared_->closed) return;
    shared_->QueueOf(kind).push_back(std::move(read));
    if (shared_->idle.empty()) return;
    idle = shared_->idle.back();
    shared_->idle.pop_back();
  }
  idle->Post([shared = shared_, idle] { Work(*shared, idle); });
}

std::deque<Task>& Readers::Shared::QueueOf(ReadKind kind) {
  if (kind == ReadKind::kLarge) return large.waiting;
  if (kind == ReadKind::kOther || most_slow == 0) return others;
  return kind == ReadKind::kWalk ? walks.waiting : slow_disk.waiting;
}

// Large reads and walks go first, because they leave a thread to the others. Beside a walk, a read
// on a slow disk may take that thread, so it goes last then.
Task Readers::Shared::Next() {
  if (Task read = NextOf(large, has_room() ? 1 : 0)) return read;
  if (Task read = NextOf(walks, most_slow)) return read;
  if (others.empty() || walks.running == 0) {
    if (Task read = NextOf(slow_disk, most_slow)) return read;
  }
  if (others.empty()) return nullptr;
  Task read = std::move(others.front());
  others.pop_front();
  return read;
}

Task Readers::Shared::NextOf(Lane& lane, size_t most_running) {
  if (lane.waiting.empty() || lane.running >= most_running) return nullptr;
  ++lane.running;
  Task next = std::move(lane.waiting.front());
  lane.waiting.pop_front();
  return [this, &lane, next = std::move(next)]() mutable {
    std::exchange(next, nullptr)();
    MutexLock lock(mu);
    --lane.running;
  };
}

void Readers::Work(Shared& shared, Executor* self) {
  for (;;) {
    Task read;
    {
      MutexLock lock(shared.mu);
      read = shared.Next();
      if (read == nullptr) return shared.idle.push_back(self);
    }
    read();
  }
}

// One at a time: messages of peers come in between.
void Readers::RunQuick(Shared& shared) {
  Task read;
  {
    MutexLock lock(shared.mu);
    if (shared.quick.empty()) return;
    read = std::move(shared.quick.front());
    shared.quick.pop_front();
  }
  read();
}

void Readers::Close() {
  // These are destroyed outside the lock, because a read's destructor may call back.
  std::deque<Task> quick, others, walks, slow_disk, large;
  MutexLock lock(shared_->mu);
  shared_->closed = true;
  quick.swap(shared_->quick);
  others.swap(shared_->others);
  walks.swap(shared_->walks.waiting);
  slow_disk.swap(shared_->slow_disk.waiting);
  large.swap(shared_->large.waiting);
}

}  // namespace kdb::server

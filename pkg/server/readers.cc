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
    if (shared->large.empty() || shared->idle.empty() || !shared->has_room()) return;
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
    const bool walks = kind == ReadKind::kWalk && shared_->most_walking > 0;
    std::deque<Task>& usual = walks ? shared_->walks : shared_->others;
    (kind == ReadKind::kLarge ? shared_->large : usual).push_back(std::move(read));
    if (shared_->idle.empty()) return;
    idle = shared_->idle.back();
    shared_->idle.pop_back();
  }
  idle->Post([shared = shared_, idle] { Work(*shared, idle); });
}

// Large reads and walks first: the threads they may not take are enough for the others to go on.
Task Readers::Shared::Next() {
  if (!large.empty() && !large_runs && has_room()) {
    large_runs = true;
    Task next = std::move(large.front());
    large.pop_front();
    return [this, next = std::move(next)]() mutable {
      std::exchange(next, nullptr)();
      MutexLock lock(mu);
      large_runs = false;
    };
  }
  const bool walk = !walks.empty() && walking < most_walking;
  std::deque<Task>& from = walk ? walks : others;
  if (from.empty()) return nullptr;
  Task next = std::move(from.front());
  from.pop_front();
  if (!walk) return next;
  ++walking;
  return [this, next = std::move(next)]() mutable {
    std::exchange(next, nullptr)();
    MutexLock lock(mu);
    --walking;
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
  std::deque<Task> quick, others, walks,
      large;  // not under the lock: what a read holds may call back
  MutexLock lock(shared_->mu);
  shared_->closed = true;
  quick.swap(shared_->quick);
  others.swap(shared_->others);
  walks.swap(shared_->walks);
  large.swap(shared_->large);
}

}  // namespace kdb::server

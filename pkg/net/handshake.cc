#include "pkg/net/handshake.h"

#include <asio/execution_context.hpp>
#include <asio/post.hpp>
#include <deque>
#include <memory>
#include <utility>

#include "pkg/base/executor.h"

namespace kdb::net {
namespace {

// The steps that wait on one loop. Asio keeps one such service for each loop.
class StepQueue final : public asio::execution_context::service {
 public:
  using key_type = StepQueue;  // NOLINT(readability-identifier-naming): Asio's name

  explicit StepQueue(asio::execution_context& context) : service(context) {}

  void Add(const asio::any_io_executor& loop, Task step) {
    steps_.push_back(std::move(step));
    if (steps_.size() == 1) RunNext(loop);
  }

 private:
  // A posted task runs after the loop has looked at its sockets and timers once more.
  void RunNext(const asio::any_io_executor& loop) {
    asio::post(loop, [this, loop] {
      steps_.front()();
      steps_.pop_front();
      if (!steps_.empty()) RunNext(loop);
    });
  }
  void shutdown() override { steps_.clear(); }

  std::deque<Task> steps_;
};

// Shared by its asynchronous operations.
class Handshake final : public std::enable_shared_from_this<Handshake> {
 public:
  Handshake(Socket socket, absl::AnyInvocable<void(absl::StatusOr<Socket>)> done)
      : socket_(std::move(socket)), done_(std::move(done)) {}

  void Enqueue() {
    const asio::any_io_executor loop = socket_.tcp().get_executor();
    asio::use_service<StepQueue>(asio::query(loop, asio::execution::context))
        .Add(loop, [self = shared_from_this()] { self->Step(); });
  }

  void Cancel() {
    if (std::exchange(done_, nullptr) != nullptr) socket_.Close();
  }

 private:
  void Step() {
    if (done_ == nullptr) return;
    auto again = [self = shared_from_this()](const asio::error_code&) {
      if (self->done_ != nullptr) self->Enqueue();
    };
    switch (socket_.tls()->Handshake()) {
      case tls::Stream::State::kOk:
        return std::exchange(done_, nullptr)(std::move(socket_));
      case tls::Stream::State::kWantRead:
        return socket_.WaitReadable(again);
      case tls::Stream::State::kWantWrite:
        return socket_.WaitWritable(again);
      case tls::Stream::State::kEnd:
      case tls::Stream::State::kBroken:
        return std::exchange(done_, nullptr)(absl::UnavailableError(socket_.tls()->error()));
    }
  }

  Socket socket_;
  absl::AnyInvocable<void(absl::StatusOr<Socket>)> done_;  // null: ended
};

}  // namespace

CancelHandshake StartHandshake(Socket socket,
                               absl::AnyInvocable<void(absl::StatusOr<Socket>)> done) {
  auto handshake = std::make_shared<Handshake>(std::move(socket), std::move(done));
  handshake->Enqueue();
  return [weak = std::weak_ptr(handshake)] {
    if (const auto running = weak.lock()) running->Cancel();
  };
}

}  // namespace kdb::net

// The shard groups, as blocked clients need them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/routing/router.h"

namespace kdb::blocking {

// Its functions are those of routing::Router.
class Shards {
 public:
  virtual ~Shards() = default;
  virtual void Submit(const redis::Command& command, const std::vector<std::string_view>& args,
                      routing::ClientMode mode, routing::ClientHandle& client,
                      routing::ReplyDone done) = 0;
  virtual uint64_t OwnerOf(shard::Slot slot) const = 0;
};

// As Router::SubmitTransaction, without watched keys.
using SubmitTransaction =
    std::function<void(std::vector<routing::QueuedCommand> commands, routing::ClientMode mode,
                       routing::ClientHandle& client, routing::ReplyDone done)>;

// Submits ops to the shard groups through one thread's router.
struct Sender {
  Shards& shards;
  SubmitTransaction submit_transaction = nullptr;
};

inline SubmitTransaction TransactionsOf(routing::Router& router) {
  return [&router](std::vector<routing::QueuedCommand> commands, routing::ClientMode mode,
                   routing::ClientHandle& client, routing::ReplyDone done) {
    router.SubmitTransaction(std::move(commands), {}, mode, client, std::move(done));
  };
}

class RouterShards final : public Shards {
 public:
  explicit RouterShards(routing::Router& router) : router_(router) {}

  void Submit(const redis::Command& command, const std::vector<std::string_view>& args,
              routing::ClientMode mode, routing::ClientHandle& client,
              routing::ReplyDone done) override {
    router_.Submit(command, args, mode, client, std::move(done));
  }
  uint64_t OwnerOf(shard::Slot slot) const override { return router_.OwnerOf(slot); }

 private:
  routing::Router& router_;
};

}  // namespace kdb::blocking

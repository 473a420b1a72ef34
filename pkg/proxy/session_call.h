// A command under way that the proxy answers itself.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/local_shards.h"

namespace kdb::proxy {

class Connection::Call final : public LocalCall {
 public:
  // `finish` gets the reply if it comes later(); else TakeReply has it.
  Call(Connection& connection, const redis::Command& command,
       std::span<const std::string_view> args, Finish finish)
      : LocalCall(command, args, connection.info_, connection.thread_.context(),
                  connection.thread_.stats().usage_totals(), writer_),
        connection_(connection),
        finish_(std::move(finish)),
        writer_(connection.info_.version, out_) {}

  Done Later() override {
    later_ = true;
    // Weak: the connection may be gone by then.
    return [weak = connection_.weak_from_this(), executor = &connection_.thread_.executor(),
            finish = std::move(finish_)](std::string reply) mutable {
      executor->Post([weak, finish = std::move(finish), reply = std::move(reply)]() mutable {
        if (std::shared_ptr<Connection> self = weak.lock()) finish(std::move(reply));
      });
    };
  }
  void AskShards(const redis::Command& command, ShardsDone done) override {
    AskAllShards(connection_.thread_.router(), connection_.thread_.executor(), command,
                 std::move(done));
  }
  void TellShards(const redis::Command& told, std::vector<std::string_view> with,
                  Done done) override {
    connection_.thread_.router().Submit(told, with, connection_.info_.version, connection_.order_,
                                        std::move(done));
  }
  void AskMeta(CatalogAdmin::QueryDone done) override {
    proxy::AskMeta(proxy.catalog, connection_.thread_.executor(), std::move(done));
  }
  void CollectCounts(absl::AnyInvocable<void()> done) override {
    connection_.thread_.CollectCounts(std::move(done));
  }
  void CloseAfterReply() override { connection_.ended_ = true; }
  resp::ReplyWriter Writer() override { return {connection_.info_.version, out_}; }

  bool later() const { return later_; }
  std::string TakeReply() { return std::move(out_); }

 private:
  Connection& connection_;
  Finish finish_;
  bool later_ = false;
  std::string out_;
  resp::ReplyWriter writer_;
};

}  // namespace kdb::proxy

// For tests: waiters whose tries the test answers.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <sstream>

#include "pkg/blocking/waiters.h"
#include "pkg/pubsub/awaited_names.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/stream_read.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/redis/words.h"
#include "pkg/routing/reply_kind_test.h"
#include "pkg/testing/manual.h"

namespace kdb::blocking {

inline constexpr char kNull[] = "*-1\r\n";
inline constexpr char kJob[] = "*2\r\n$1\r\nq\r\n$3\r\njob\r\n";

// It plays the shard groups and the uplink. The key "far" has another owner than all others.
class WaitersTest : public ::testing::Test, Shards, pubsub::Uplink {
 protected:
  explicit WaitersTest(bool transactions = false)
      : waiters_({*this, *this, /*receiver=*/0, /*proxy=*/1, executor_, clock_, metrics_,
                  transactions ? Transactions() : nullptr, obs::StreamLogger(log_)}) {}

  void Block(uint64_t client, std::string_view line) {
    Block(client, *redis::FindCommand(redis::Words(line)[0]), line);
  }
  void Block(uint64_t client, const redis::Command& command, std::string_view line) {
    const std::vector<std::string_view> args = redis::Words(line);
    waiters_.Block(client, std::make_shared<Request>(command, args, resp::Version::kResp2),
                   [this, client](std::string reply, Clock::Duration) {
                     replies_[client] = std::move(reply);
                   });
    executor_.RunReady();
  }
  // A router has queued these commands as one op.
  void Pushed(std::initializer_list<std::string_view> lines, size_t watches = 0) {
    routing::ShardOp op;
    op.transaction = std::make_unique<routing::Transaction>();
    op.transaction->watches.assign(watches, {"watched", 1});
    for (const std::string_view line : lines) {
      const std::vector<std::string_view> args = redis::Words(line);
      const bool is_condition = args[0] == redis::kKdbIf.name;
      op.transaction->commands.push_back(
          {is_condition ? &redis::kKdbIf : redis::FindCommand(args[0]), {}, 0});
      op.transaction->commands.back().args.Assign(args);
    }
    waiters_.Follow(op, {*this});
    executor_.RunReady();
  }
  // Blocks, and finds the keys empty before and after they are registered.
  void Sleep(uint64_t client, std::string_view line) {
    Block(client, line);
    AnswerAll(kNull);
    Confirm();
    AnswerAll(kNull);
  }

  std::vector<std::string> Sent() const {
    std::vector<std::string> lines;
    lines.reserve(sent_.size());
    for (const auto& [line, done] : sent_) lines.push_back(line);
    return lines;
  }
  void Answer(const std::string& reply) {
    ASSERT_FALSE(sent_.empty());
    routing::ReplyDone done = std::move(sent_.front().second);
    sent_.pop_front();
    done({reply, routing::KindOfText(reply)});
    executor_.RunReady();
  }
  void AnswerNewest(const std::string& reply) {
    ASSERT_FALSE(sent_.empty());
    std::rotate(sent_.begin(), sent_.end() - 1, sent_.end());
    Answer(reply);
  }
  void AnswerAll(const std::string& reply) {
    for (int most = 100; most > 0 && !sent_.empty(); --most) Answer(reply);
  }

  void Happen(pubsub::Happening happening) {
    waiters_.Deliver({std::move(happening)});
    executor_.RunReady();
  }
  void Confirm() {
    for (const pubsub::Ticket& ticket : std::exchange(tickets_, {}))
      Happen(pubsub::Outcome{.ticket = ticket});
  }
  void Signal(std::string_view key, redis::Awaited type = redis::Awaited::kList,
              const std::string& payload = "") {
    auto message = std::make_shared<pubsubpb::Message>();
    message->set_kind(pubsubpb::SIGNAL);
    message->set_channel(redis::SignalName(0, key, type));
    message->set_payload(payload);
    Happen(pubsub::MessageRef(message));
  }
  void Pass(Clock::Duration time) {
    clock_.now += time;
    for (size_t timers = executor_.timers(); timers > 0; --timers) executor_.FireTimer();
    executor_.RunReady();
  }

  testing::ManualClock clock_;
  testing::ManualExecutor executor_;
  obs::Registry metrics_;
  std::deque<std::pair<std::string, routing::ReplyDone>> sent_;
  std::vector<pubsub::Ticket> tickets_;
  bool shows_probes_ = false;  // false: each probe fails at once, so that its pop is sent
  int interests_ = 0;          // in keys
  int notices_ = 0;            // of put-backs
  int reports_ = 0;            // messages to other proxies
  std::map<uint64_t, std::string> replies_;
  std::ostringstream log_;
  Waiters waiters_;

 private:
  // A transaction shows as its commands, with semicolons between them.
  SubmitTransaction Transactions() {
    return [this](const std::vector<routing::QueuedCommand>& commands, routing::ClientMode,
                  routing::ClientHandle&, routing::ReplyDone done) {
      std::string line;
      for (const routing::QueuedCommand& queued : commands) {
        for (size_t i = 0; i < queued.args.size(); ++i) {
          line.append(i > 0 ? " " : line.empty() ? "" : "; ").append(queued.args[i]);
        }
      }
      sent_.emplace_back(line, std::move(done));
    };
  }
  void Submit(const redis::Command&, const std::vector<std::string_view>& args, routing::ClientMode,
              routing::ClientHandle&, routing::ReplyDone done) override {
    if (args[0] == "exists" && !shows_probes_) return done("-ERR\r\n");
    std::string line;
    for (const std::string_view arg : args) line.append(line.empty() ? "" : " ").append(arg);
    sent_.emplace_back(line, std::move(done));
  }
  uint64_t OwnerOf(shard::Slot slot) const override { return slot == shard::SlotOf("far") ? 2 : 1; }
  void Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) override {
    for (const pubsub::Change& change : *changes) {
      if (change.name == kReportsSignal) continue;
      (change.name == pubsub::kPutBacksSignal ? notices_ : interests_) += change.more ? 1 : -1;
    }
    if (ticket.client != 0) tickets_.push_back(ticket);
  }
  void Submit(const pubsub::Ticket&, uint64_t, pubsubpb::Request) override { ++reports_; }
};

}  // namespace kdb::blocking

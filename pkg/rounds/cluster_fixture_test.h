// For tests: proxies with coordinators, and three groups with real states, on a deterministic loop.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "pkg/kv/shard_state.h"
#include "pkg/rounds/coordinator.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::rounds {

inline constexpr auto kHop = std::chrono::milliseconds(1);

// A group of one member, which executes what it gets at once.
class TestGroup {
 public:
  TestGroup(uint64_t gid, const Clock& clock, const kv::Rules& rules) : clock_(clock) {
    catalog::BirthCertificate birth;
    birth.set_cluster_id("test");
    birth.set_gid(gid);
    birth.add_hash_seed(1);
    birth.add_hash_seed(2);
    birth.add_members()->set_id(1);
    state_ = kv::ShardState::Open({.rules = rules}, birth, *engine_, metrics_).value();
  }

  std::string Apply(kv::EntryKind kind, std::string_view body) {
    raftnode::CommittedEntry committed;
    committed.entry.index = ++entries;
    committed.entry.term = 1;
    committed.entry.data = Payload(kv::EncodeEntry(kind, NowMs(), body));
    std::vector<Payload> results;
    EXPECT_TRUE(state_->Apply({&committed, 1}, &results).ok());
    EXPECT_TRUE(state_->Commit().ok());
    return std::string(results.at(0).view());
  }
  std::string Write(const std::string& batch) {
    if (!stamp) return Apply(kv::EntryKind::kBatch, batch);
    return Apply(kv::EntryKind::kStampedBatch, kv::EncodeBatchStamp(*stamp) + batch);
  }
  std::string Read(uint64_t id, std::string_view batch) {
    auto now = [this] { return NowMs(); };
    return state_->Read(batch, id, now, {}).value().reply;
  }
  kv::LoanBook Book() const { return *state_->ReadSlots()->loans; }
  uint32_t level() const { return state_->stats().apply_level; }

  uint64_t entries = 0;
  int64_t ahead_ms = 0;
  std::optional<kv::BatchStamp> stamp;
  bool down = false;  // it ignores all requests
  // Sees each write batch after it is executed. False: the reply is lost.
  std::function<bool(std::string_view batch)> answers = [](std::string_view) { return true; };

 private:
  int64_t NowMs() const { return clock_.WallMillis() + ahead_ms; }

  const Clock& clock_;
  std::unique_ptr<storage::MemoryEngine> engine_ = storage::NewMemoryEngine();
  obs::Registry metrics_;
  std::unique_ptr<kv::ShardState> state_;
};

class TestLink final : public routing::ShardLink {
 public:
  TestLink(TestGroup& group, Executor& executor, routing::ShardLinkHandler& handler)
      : group_(group), executor_(executor), handler_(handler) {}

  void OpenSession(uint64_t request_id) override {
    Hop([this, request_id] {
      const auto opened = *kv::DecodeOpenedSession(group_.Apply(kv::EntryKind::kOpenSession, {}));
      handler_.OnApplyLevel(group_.level());
      handler_.OnSessionOpened(request_id, opened.session, opened.log_time_ms);
    });
  }
  void CloseSession(uint64_t /*session*/) override {}
  void SendWrite(std::string batch) override {
    Hop([this, batch = std::move(batch)] {
      const std::string reply = group_.Write(batch);
      if (group_.answers(batch)) handler_.OnWriteReply(reply);
    });
  }
  void SendRead(uint64_t id, std::string batch) override {
    Hop([this, id, batch = std::move(batch)] {
      handler_.OnApplyLevel(group_.level());
      handler_.OnReadReply(group_.Read(id, batch));
    });
  }

 private:
  // Requests keep their order, although the loop shuffles tasks of one moment.
  void Hop(Task task) {
    requests_->push_back(std::move(task));
    executor_.PostAfter(kHop, [&group = group_, weak = std::weak_ptr(requests_)] {
      const auto requests = weak.lock();
      if (requests == nullptr) return;
      Task next = std::move(requests->front());
      requests->pop_front();
      if (!group.down) next();
    });
  }

  TestGroup& group_;
  Executor& executor_;
  routing::ShardLinkHandler& handler_;
  const std::shared_ptr<std::list<Task>> requests_ = std::make_shared<std::list<Task>>();
};

// Group g has the slots that leave g - 1 when divided by 3.
class RoundsTest : public ::testing::Test, private routing::ShardLinkFactory {
 protected:
  using Words = std::vector<std::string>;

  struct Proxy {
    Proxy(RoundsTest& test, uint64_t seed)
        : router({.script_texts = &texts, .reply_room = &room}, test, *test.executor_, test.clock_,
                 Random(seed), metrics),
          coordinator(router, *test.executor_, test.clock_, Random(~seed), metrics) {
      router.SetCatalog(test.Table());
    }
    obs::Registry metrics;
    RoundMetrics rounds{metrics};
    routing::ScriptTexts texts;
    routing::ReplyRoom room{1 << 20};
    routing::Router router;
    Coordinator coordinator;
  };

  explicit RoundsTest(uint32_t level = kv::kApplyLevel, const kv::Rules& rules = {}) {
    for (uint64_t gid = 1; gid <= 3; ++gid) {
      TestGroup& group = groups_.try_emplace(gid, gid, clock_, rules).first->second;
      group.Apply(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(level));
      kv::OwnSlots own{.slots = {}, .epoch = 1, .assignment = 1};
      for (auto slot = static_cast<shard::Slot>(gid - 1); slot < shard::kSlots; slot += 3) {
        own.slots.push_back(slot);
      }
      group.Apply(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots(own));
    }
    proxy_ = std::make_unique<Proxy>(*this, 1);
  }

  static std::string KeyAt(uint64_t gid, int nth = 0) {
    for (int i = 0;; ++i) {
      std::string key = "k" + std::to_string(i);
      if (shard::SlotOf(key) % 3U == gid - 1 && nth-- == 0) return key;
    }
  }

  // The string gets the reply, with spaces for its line ends. It lives as long as the test.
  std::string& Send(const Words& words, routing::ClientHandle& client, Proxy* proxy = nullptr) {
    const std::vector<std::string_view> args(words.begin(), words.end());
    std::string& reply = replies_.emplace_back();
    (proxy == nullptr ? *proxy_ : *proxy)
        .router.Submit(Resolved(args), args, resp::Version::kResp2, client, Keep(reply));
    return reply;
  }
  std::string& Send(const Words& words) { return Send(words, clients_.emplace_back()); }
  std::string& SendTransaction(const std::vector<Words>& commands, routing::ClientHandle& client,
                               Proxy* proxy = nullptr) {
    std::vector<routing::QueuedCommand> queued;
    for (const Words& words : commands) {
      queued.emplace_back().command = &Resolved({words.begin(), words.end()});
      for (const std::string& word : words) queued.back().args.Add(word);
    }
    std::string& reply = replies_.emplace_back();
    (proxy == nullptr ? *proxy_ : *proxy)
        .router.SubmitTransaction(std::move(queued), {}, resp::Version::kResp2, client,
                                  Keep(reply));
    return reply;
  }
  std::string& SendTransaction(const std::vector<Words>& commands) {
    return SendTransaction(commands, clients_.emplace_back());
  }
  std::string Await(const std::string& reply) {
    loop_.RunUntil([&reply] { return !reply.empty(); }, std::chrono::seconds(30));
    return reply;
  }
  std::string Call(const Words& words) { return Await(Send(words)); }
  // Opens the sessions, so that later counts of entries and rounds are exact.
  void WarmUp() {
    Await(SendTransaction({{"GET", a_}, {"GET", b_}, {"GET", c_}}));
    loop_.RunFor(10 * kHop);
  }
  void ExpectNothingOpen() {
    loop_.RunFor(10 * kHop);
    for (const auto& [gid, group] : groups_) {
      EXPECT_TRUE(group.Book().loans.empty()) << gid;
      EXPECT_TRUE(group.Book().decisions.empty()) << gid;
    }
    EXPECT_TRUE(proxy_->router.idle());
  }
  static std::shared_ptr<const shard::SlotTable> Table() {
    catalog::Catalog catalog;
    catalog.set_version(1);
    for (uint64_t gid = 1; gid <= 3; ++gid) {
      catalog::Group& group = *catalog.add_groups();
      group.set_gid(gid);
      group.add_members()->set_address("member");
    }
    std::array<shard::SlotOwner, shard::kSlots> owners;
    for (size_t slot = 0; slot < owners.size(); ++slot) owners[slot] = {slot % 3 + 1, 1};
    for (const catalog::SlotRange& range : shard::ToRanges(owners)) *catalog.add_slots() = range;
    return shard::SlotTable::Build(std::move(catalog)).value();
  }
  TestGroup& group(uint64_t gid) { return groups_.at(gid); }

  const std::string a_ = KeyAt(1), b_ = KeyAt(2), c_ = KeyAt(3);
  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("proxy");
  std::map<uint64_t, TestGroup> groups_;
  std::list<std::string> replies_;
  std::unique_ptr<Proxy> proxy_;
  std::list<routing::ClientHandle> clients_;

 private:
  std::unique_ptr<routing::ShardLink> Connect(uint64_t gid, const std::string& /*address*/,
                                              routing::ShardLinkHandler& handler) override {
    return std::make_unique<TestLink>(group(gid), *executor_, handler);
  }
  static const redis::Command& Resolved(const std::vector<std::string_view>& args) {
    const redis::Command* command = nullptr;
    EXPECT_TRUE(redis::Resolve(args, &command).ok());
    return *command;
  }
  static routing::ReplyDone Keep(std::string& reply) {
    return [&reply](const std::string& bytes) {
      reply = absl::StrReplaceAll(bytes, {{"\r\n", " "}});
      reply.pop_back();
    };
  }
};

}  // namespace kdb::rounds

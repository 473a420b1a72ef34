// The caches of clients and their tracker. The test plays the leaders.
#include "pkg/proxy/push/client_cache.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>

#include "pkg/redis/changed_keys.h"
#include "pkg/redis/words.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::proxy {
namespace {

class ClientCacheTest : public ::testing::Test, private pubsub::Uplink {
 protected:
  static constexpr size_t kMaxItems = 4;

  class Caching {
   public:
    Caching(Tracker& tracker, TrackingOptions with)
        : options(std::move(with)),
          cache_(
              tracker, options, [this](std::string_view keys) { Note(keys); }, [] {}) {
      options.on = true;
      cache_.OnOptionsChanged();
    }
    void Start(std::string_view line) {
      const std::vector<std::string_view> args = redis::Words(line);
      cache_.OnCommand(*redis::FindCommand(args[0]), args, next_++, /*queued=*/false);
    }
    // Answers the oldest command.
    void Finish(std::string_view reply = "+OK\r\n") {
      cache_.OnReply(first_, reply);
      cache_.OnSent(++first_);
    }
    uint64_t Writer() const { return cache_.writer(); }
    // The group reports the keys of a script, which are separated by spaces.
    void Report(std::string_view read, std::string_view written = {}, bool incomplete = false) {
      std::string read_list, written_list;
      for (const std::string_view key : redis::Words(read)) redis::AddToKeyList(read_list, key);
      for (const std::string_view key : redis::Words(written))
        redis::AddToKeyList(written_list, key);
      cache_.OnScriptKeys({read_list, written_list, incomplete});
    }
    void Run(std::string_view line) { Start(line), Finish(); }
    // Returns each invalidation as "[a b]", and that of all keys as "[]".
    std::string Heard() { return std::exchange(heard_, {}); }

    TrackingOptions options;

   private:
    void Note(std::string_view keys) {
      std::string names;
      for (const std::string_view key : redis::ReadKeyList(keys)) {
        names.append(names.empty() ? "" : " ").append(key);
      }
      heard_ += "[" + names + "]";
    }

    ClientCache cache_;
    uint64_t first_ = 0;
    uint64_t next_ = 0;
    std::string heard_;
  };

  void Happen(pubsub::Happening happening) {
    tracker_.Deliver({std::move(happening)});
    loop_.RunFor(std::chrono::milliseconds(1));
  }
  void Change(const std::vector<std::string_view>& keys, uint64_t writer = 0,
              uint32_t flushed_slots = 0) {
    auto message = std::make_shared<pubsubpb::Message>();
    message->set_writer(writer);
    message->set_flushed_slots(flushed_slots);
    message->set_kind(pubsubpb::SIGNAL);
    message->set_channel(std::string(redis::kChangedKeysSignal));
    for (const std::string_view key : keys) redis::AddToKeyList(*message->mutable_payload(), key);
    Happen(pubsub::MessageRef(message));
  }

  int interests_ = 0;
  TrackingCounts counts_;
  kdb::testing::SimLoop loop_{1};
  std::unique_ptr<kdb::testing::SimExecutor> executor_ = loop_.NewExecutor("io");
  Tracker tracker_{{*this, 0, *executor_, counts_}, kMaxItems, {1, 2}};

 private:
  void Subscribe(const pubsub::Ticket&, pubsub::Changes changes) override {
    interests_ += changes->front().more ? 1 : -1;
  }
  void Submit(const pubsub::Ticket&, uint64_t, pubsubpb::Request) override { ADD_FAILURE(); }
};

TEST_F(ClientCacheTest, AKeyIsInvalidatedOnceForThoseThatReadIt) {
  Caching first(tracker_, {}), second(tracker_, {});
  first.Run("mget a b");
  second.Run("eval_ro x 1 b a");
  Change({"a", "a", "b", "c"});
  EXPECT_EQ(first.Heard(), "[a][b]");
  EXPECT_EQ(second.Heard(), "[b]");
}

TEST_F(ClientCacheTest, AnInvalidationWaitsForEarlierReadsOnly) {
  Caching client(tracker_, {});
  client.Start("get a");
  Change({"a"});
  client.Start("get b");
  EXPECT_EQ(client.Heard(), "");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[a]");
  client.Finish();
  client.Start("blpop list 0");
  Change({"b"});
  EXPECT_EQ(client.Heard(), "[b]");
}

TEST_F(ClientCacheTest, TooManyWaitingInvalidationsBecomeOne) {
  Caching client(tracker_, {.broadcast = true, .prefixes = {""}});
  client.Start("get a");
  const std::string key(kMaxHeldInvalidationBytes / 2, 'k');
  for (int i = 0; i < 2; ++i) Change({key});
  client.Finish();
  EXPECT_EQ(client.Heard(), "[]");
}

TEST_F(ClientCacheTest, AGapANewLeaderAndAFlushInvalidateEverything) {
  Caching client(tracker_, {}), broadcast(tracker_, {.broadcast = true, .prefixes = {"p"}});
  client.Run("get a");
  Happen(pubsub::Gap());
  Happen(pubsub::Listening());
  Change({});
  Change({"a"});
  EXPECT_EQ(client.Heard(), "[][][]");
  EXPECT_EQ(broadcast.Heard(), "[][][]");
}

TEST_F(ClientCacheTest, AFullTableInvalidatesEverythingAfterTheRead) {
  Caching client(tracker_, {}), broadcast(tracker_, {.broadcast = true, .prefixes = {"p"}});
  client.Start("mget a b c d e");
  EXPECT_EQ(client.Heard(), "");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[]");
  EXPECT_EQ(broadcast.Heard(), "");
  EXPECT_EQ(counts_.items, 1);
}

TEST_F(ClientCacheTest, BroadcastsHaveOneMessageForEachPrefix) {
  Caching some(tracker_, {.broadcast = true, .prefixes = {"a:", "bb"}});
  Caching all(tracker_, {.broadcast = true, .prefixes = {""}});
  Change({"bb", "a:1", "b", "a:1"});
  EXPECT_EQ(some.Heard(), "[a:1][bb]");
  EXPECT_EQ(all.Heard(), "[a:1 b bb]");
}

TEST_F(ClientCacheTest, OptInAndOptOutFollowClientCaching) {
  Caching in(tracker_, {.opt_in = true}), out(tracker_, {.opt_out = true});
  for (Caching* client : {&in, &out}) {
    client->Run("get plain");
    client->options.caching = true;
    client->Run("get marked");
  }
  Change({"plain", "marked"});
  EXPECT_EQ(in.Heard(), "[marked]");
  EXPECT_EQ(out.Heard(), "[plain]");
}

TEST_F(ClientCacheTest, AClientsOwnWriteInvalidatesBeforeItsReply) {
  Caching client(tracker_, {});
  client.Run("get a");
  client.Start("set a 1");
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, AScriptsUndeclaredReadsAreTracked) {
  Caching client(tracker_, {}), out(tracker_, {.opt_in = true});
  for (Caching* each : {&client, &out}) {
    each->Start("fcall_ro f 0");
    each->Report("a b");
    each->Finish();
  }
  Change({"b", "c"});
  EXPECT_EQ(client.Heard(), "[b]");
  EXPECT_EQ(out.Heard(), "");
}

TEST_F(ClientCacheTest, AChangeThatOvertakesAScriptsReportFollowsItsReply) {
  Caching client(tracker_, {}), other(tracker_, {});
  other.Start("eval_ro x 0");
  Change({"earlier"});
  client.Start("eval_ro x 1 declared");
  Change({"declared", "a"});
  client.Report("earlier declared a b");
  EXPECT_EQ(client.Heard(), "");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[declared][a]");
}

TEST_F(ClientCacheTest, AScriptsReadsCountAsChangedAfterTooManyChanges) {
  Caching client(tracker_, {});
  client.Start("eval_ro x 0");
  std::vector<std::string> keys{"a"};
  for (size_t i = 0; i < kMaxRecentChanges; ++i) keys.push_back(std::to_string(i));
  Change({keys.begin(), keys.end()});
  client.Report("a");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, AnIncompleteReportInvalidatesEverythingAfterTheReply) {
  Caching client(tracker_, {.no_loop = true});
  client.Start("eval x 0");
  client.Report("", "", /*incomplete=*/true);
  EXPECT_EQ(client.Heard(), "");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[]");
}

TEST_F(ClientCacheTest, AScriptsWritesAreInvalidatedOnceWithItsReply) {
  Caching client(tracker_, {});
  client.Run("mget a b");
  client.Start("eval x 1 b");
  client.Report("b", "a uncached");
  client.Finish("-ERR it failed after its writes\r\n");
  EXPECT_EQ(client.Heard(), "[a]");
  Change({"a", "uncached"});
  EXPECT_EQ(client.Heard(), "");
}

TEST_F(ClientCacheTest, WithoutAReportAScriptMayHaveWrittenItsDeclaredKeys) {
  Caching client(tracker_, {});
  client.Start("evalsha x 1 a");
  client.Finish("-NOSCRIPT\r\n");
  EXPECT_EQ(client.Heard(), "");
  client.Run("eval x 1 a");
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, ALaterReadNeitherDelaysAnOwnChangeNorLosesItsKey) {
  Caching client(tracker_, {});
  client.Run("mget a b");
  client.Start("eval x 0");
  client.Start("get a");
  Change({"b"});
  client.Report("", "a b");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[a][b]");
  client.Finish();
  client.Heard();
  Change({"a"});
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, AWriteBehindAScriptInvalidatesWhatTheScriptRead) {
  Caching client(tracker_, {});
  client.Start("eval_ro x 0");
  client.Start("set a 1");
  client.Report("a");
  client.Finish();
  EXPECT_EQ(client.Heard(), "");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, OwnWritesAreBroadcastWithTheirReplies) {
  Caching client(tracker_, {.broadcast = true, .prefixes = {"a", "b"}});
  client.Run("set a 1");
  EXPECT_EQ(client.Heard(), "[a]");
  Change({"a"});
  EXPECT_EQ(client.Heard(), "") << "that was its own change";
  Change({"a"});
  EXPECT_EQ(client.Heard(), "[a]");
  client.Run("mset b1 1 c 1 a2 1 a1 1");
  EXPECT_EQ(client.Heard(), "[a1 a2][b1]");
}

TEST_F(ClientCacheTest, AnOwnFlushInvalidatesEverythingWithItsReply) {
  Caching client(tracker_, {});
  for (const std::string_view line : {"flushdb", "flushall async", "swapdb 0 1"}) {
    client.Run(line);
    EXPECT_EQ(client.Heard(), "[]") << line;
  }
}

TEST_F(ClientCacheTest, OnlyTheOptionBlockMakesAReadBlock) {
  Caching client(tracker_, {});
  client.Run("xread streams block 0");
  EXPECT_EQ(client.Heard(), "");
  client.Run("xread block 0 streams s 0");
  EXPECT_EQ(client.Heard(), "[s]");
}

TEST_F(ClientCacheTest, NoLoopLosesNoChangeToAWriteThatChangedNothing) {
  Caching client(tracker_, {.broadcast = true, .no_loop = true, .prefixes = {""}});
  client.Start("set a 1 nx");
  Change({"a"});
  client.Finish("_\r\n");
  EXPECT_EQ(client.Heard(), "[a]");
  client.Start("del a");
  client.Finish(":0\r\n");
  Change({"a"});
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, WithNoLoopALaterChangeFollowsTheReplyOfTheOwnWrite) {
  Caching client(tracker_, {.broadcast = true, .no_loop = true, .prefixes = {""}});
  client.Start("set a 1");
  Change({"a"}, client.Writer());
  Change({"a"});
  EXPECT_EQ(client.Heard(), "");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, NoLoopWithholdsExactlyTheChangesOfItsWriter) {
  Caching client(tracker_, {.no_loop = true});
  Caching other(tracker_, {.broadcast = true, .no_loop = true, .prefixes = {""}});
  const uint64_t own = client.Writer();
  client.Run("mget a b");
  client.Run("set b 1");
  Change({"a", "a", "b"}, own);
  EXPECT_EQ(client.Heard(), "");
  EXPECT_EQ(other.Heard(), "[a b]");
  Change({"a"}, other.Writer());
  Change({"b"});
  EXPECT_EQ(client.Heard(), "[a][b]");
  EXPECT_EQ(other.Heard(), "[b]");
  client.options.no_loop = false;
  EXPECT_EQ(client.Writer(), 0);
}

TEST_F(ClientCacheTest, AScriptsOwnChangeHidesNoChangeThatOvertakesItsReport) {
  Caching client(tracker_, {.no_loop = true});
  const uint64_t own = client.Writer();
  client.Start("eval x 0");
  Change({"before"});
  Change({"before", "before", "own", "after"}, own);
  Change({"after"});
  client.Report("before own after");
  client.Finish();
  EXPECT_EQ(client.Heard(), "[before][after]");
}

TEST_F(ClientCacheTest, NoLoopDoesNotWithholdAWriteOfUnknownOutcome) {
  Caching client(tracker_, {.no_loop = true});
  const uint64_t own = client.Writer();
  client.Start("set a 1");
  client.Finish("-UNKNOWN\r\n");
  EXPECT_EQ(client.Heard(), "[]");
  client.Run("get a");
  Change({"a"}, own);
  EXPECT_EQ(client.Heard(), "[a]");
}

TEST_F(ClientCacheTest, AFlushOfSeveralGroupsInvalidatesOnceAfterTheLast) {
  Caching client(tracker_, {});
  for (int flush = 0; flush < 2; ++flush) {
    Change({}, 0, 1000);
    EXPECT_EQ(client.Heard(), "");
    Change({}, 0, 24);
    EXPECT_EQ(client.Heard(), "[]");
  }
  loop_.RunFor(kFlushPatience);
  EXPECT_EQ(client.Heard(), "");
  Change({}, 0, 1000);
  loop_.RunFor(kFlushPatience);
  EXPECT_EQ(client.Heard(), "[]") << "the other group may never flush";
}

TEST_F(ClientCacheTest, TheLastClientTakesEverythingWithIt) {
  {
    Caching client(tracker_, {}), broadcast(tracker_, {.broadcast = true, .prefixes = {"p"}});
    client.Run("mget a b a");
    EXPECT_EQ(interests_, 2);
    EXPECT_EQ(counts_.keys, 2);
  }
  EXPECT_EQ(interests_, 0);
  EXPECT_EQ(counts_.clients + counts_.keys + counts_.items + counts_.prefixes, 0);
}

}  // namespace
}  // namespace kdb::proxy

// What becomes of messages that entries make for subscribers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class Subscribers final : public MessageListener {
 public:
  bool Wants(raft::Term) const override { return wants; }
  void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t) override {
    for (const exec::Outbox::Message& message : messages) heard.push_back(message.payload);
  }
  void OnTerm(raft::Term reached) override { term = reached; }
  std::vector<std::string> Take() { return std::exchange(heard, {}); }

  bool wants = true;
  raft::Term term = 0;
  std::vector<std::string> heard;
};

class MessagesTest : public ReplicaTest {
 protected:
  MessagesTest() {
    log_.OwnAll();
    log_.RaiseLevel();
    OpenSession();
    replica_.state().SetMessageListener(&subscribers_);
  }
  std::string Exec(const std::vector<std::string_view>& lines) {
    Send({.session = session_, .seq = ++seq_}, {TransactionOp(lines)});
    return std::string(reply_.results.at(0).reply);
  }

  Subscribers subscribers_;
};

TEST_F(MessagesTest, GoOutOnceAndInOrder) {
  EXPECT_EQ(Exec({"PUBLISH c 1", "SET a x", "PUBLISH c 2"}), "*3\r\n:1\r\n+OK\r\n:1\r\n");
  EXPECT_THAT(subscribers_.Take(), ElementsAre("1", "2"));
  subscribers_.wants = false;
  Exec({"PUBLISH c 3"});
  subscribers_.wants = true;
  Exec({"SET a y"});
  EXPECT_THAT(subscribers_.Take(), IsEmpty());
}

TEST_F(MessagesTest, OfATransactionThatIsTakenBackNothingIsHeard) {
  const std::string large = "SETRANGE a 16777000 x";
  Exec({large});
  std::vector<std::string_view> lines{"PUBLISH c 1"};
  lines.insert(lines.end(), 10, "GET a");
  EXPECT_THAT(Exec(lines), ::testing::HasSubstr("was not executed"));
  EXPECT_THAT(subscribers_.Take(), IsEmpty());
}

TEST_F(MessagesTest, EventsAreSetForGood) {
  Exec({"SET a 1"});
  EXPECT_THAT(subscribers_.Take(), IsEmpty());
  Run("kdb.setevents K$");
  Exec({"SET a 1"});
  EXPECT_THAT(subscribers_.Take(), ElementsAre("set"));
  replica_.Reopen();
  replica_.state().SetMessageListener(&subscribers_);
  Exec({"APPEND a 1"});
  EXPECT_THAT(subscribers_.Take(), ElementsAre("append"));
}

TEST_F(MessagesTest, GoOutBeforeTheResultAndNotAgainAfterAFullDisk) {
  log_.term = 7;
  log_.Batch({.session = session_, .seq = ++seq_}, {TransactionOp({"PUBLISH c 1", "SET a x"})});
  std::vector<Payload> results;
  ASSERT_TRUE(replica_.state().Apply({&log_.log().back(), 1}, &results).ok());
  EXPECT_THAT(subscribers_.Take(), ElementsAre("1"));
  EXPECT_EQ(subscribers_.term, 7);
  replica_.engine().full = true;
  ASSERT_FALSE(replica_.state().Commit().ok());
  replica_.engine().full = false;
  Apply();
  EXPECT_THAT(subscribers_.Take(), IsEmpty());
  EXPECT_EQ(Run("GET a"), "$1\r\nx\r\n");
}

}  // namespace
}  // namespace kdb::kv

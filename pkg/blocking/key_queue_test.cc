// One key's queue by itself: events in, tries out.
#include "pkg/blocking/key_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace kdb::blocking {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

// A client's number is its ticket, and also the time of its arrival in tens of milliseconds.
class KeyQueueTest : public ::testing::Test {
 protected:
  using Numbers = std::vector<uint64_t>;

  static Claim ClaimOf(uint64_t number) { return {number, milliseconds(10 * number)}; }

  KeyQueue::Seat Arrive(uint64_t number, uint64_t count = 1) {
    clients_[number] = {.claim = ClaimOf(number), .count = count};
    return seats_[number] = queue_.Join(clients_[number]);
  }
  void Block(uint64_t number, uint64_t count = 1) {
    queue_.OnTryBegan(Arrive(number, count));
    FindEmpty(number);
  }
  void FindEmpty(uint64_t number) {
    EndTurn(number, /*served=*/false);
    clients_[number].found_empty = true;
    queue_.OnEmpty(seats_[number], now_);
  }
  void Serve(uint64_t number) {
    queue_.OnServed(now_);
    EndTurn(number, /*served=*/true);
    queue_.Leave(seats_[number]);
  }
  // These clients wait at another proxy.
  void Hear(const Numbers& numbers, uint64_t empty_tries = 0, Clock::Duration head_start = {}) {
    Report report{.empty_tries = empty_tries};
    for (const uint64_t number : numbers) report.claims.push_back(ClaimOf(number));
    queue_.OnReport({.proxy = 2, .sequence = ++sequence_, .head_start = head_start}, report, now_);
  }

  // These two start the tries, and return their clients.
  Numbers Decide() {
    const KeyQueue::Plan plan = queue_.Decide(now_, [](Contender&) { return false; });
    decide_at_ = plan.decide_at;
    Numbers numbers;
    for (const auto& [client, has_turn] : plan.tries) {
      client->batch = has_turn ? 1 : 0;
      numbers.push_back(Begin(*client, Contender::Doing::kTrying));
    }
    return numbers;
  }
  Numbers Push(size_t elements = 1) {
    Numbers numbers;
    for (Contender* client : queue_.OnPush(elements, false, now_, [](Contender&) { return true; }))
      numbers.push_back(Begin(*client, Contender::Doing::kPromised));
    return numbers;
  }
  std::optional<Numbers> Reported() {
    const std::optional<Report> report = queue_.TakeReport(now_);
    if (!report) return std::nullopt;
    reason_ = report->reason;
    Numbers numbers;
    for (const Claim& claim : report->claims) numbers.push_back(claim.ticket);
    return numbers;
  }

  KeyQueue queue_{KeyQueue::Kind::kElements};
  Clock::Duration now_ = std::chrono::seconds(1);
  Clock::Duration decide_at_{};
  Report::Reason reason_{};

 private:
  uint64_t Begin(Contender& client, Contender::Doing doing) {
    client.doing = doing;
    client.holds_until = now_ + milliseconds(100);
    queue_.OnTryBegan(seats_[client.claim.ticket]);
    return client.claim.ticket;
  }
  void EndTurn(uint64_t number, bool served) {
    if (std::exchange(clients_[number].batch, 0) != 0) queue_.OnTurnEnded(served);
  }

  std::map<uint64_t, Contender> clients_;
  std::map<uint64_t, KeyQueue::Seat> seats_;
  uint64_t sequence_ = 0;
};

TEST_F(KeyQueueTest, ASignalStartsBatchesUntilTheKeyIsEmpty) {
  for (uint64_t number = 1; number <= 4; ++number) Block(number);
  EXPECT_THAT(Decide(), IsEmpty());
  queue_.OnSignal(now_);
  EXPECT_THAT(Decide(), ElementsAre(1));
  EXPECT_THAT(Decide(), IsEmpty());
  Serve(1);
  EXPECT_THAT(Decide(), ElementsAre(2, 3));
  Serve(2);
  FindEmpty(3);
  EXPECT_THAT(Decide(), IsEmpty());
  EXPECT_EQ(decide_at_, kNever);
}

TEST_F(KeyQueueTest, ASignalServesOnlyClientsThatAreOlderThanTheRivals) {
  for (const uint64_t number : {1, 3}) Block(number);
  Hear({2});
  queue_.OnSignal(now_);
  EXPECT_THAT(Decide(), ElementsAre(1));
  Serve(1);
  EXPECT_THAT(Decide(), IsEmpty());
  Hear({4});
  EXPECT_THAT(Decide(), ElementsAre(3));
}

TEST_F(KeyQueueTest, PushesLeaveOneElementForEachOlderRivalAndGoOn) {
  for (const uint64_t number : {1, 4, 6}) Block(number);
  Hear({2, 3, 5});
  EXPECT_THAT(Push(2), ElementsAre(1));
  EXPECT_THAT(Push(), IsEmpty());
  EXPECT_THAT(Push(), ElementsAre(4));
  Hear({3, 5});
  EXPECT_THAT(Push(2), ElementsAre(6));
}

TEST_F(KeyQueueTest, APopWithACountLeavesReservedElementsAlone) {
  Block(2, /*count=*/9);
  Hear({1});
  EXPECT_THAT(Push(3), IsEmpty());
  EXPECT_THAT(Decide(), IsEmpty());
  Hear({});
  EXPECT_THAT(Decide(), ElementsAre(2));
}

TEST_F(KeyQueueTest, ARivalThatMissedItsElementGetsTheNextOne) {
  Block(2);
  Hear({1});
  EXPECT_THAT(Push(), IsEmpty());
  Hear({1}, /*empty_tries=*/1);
  EXPECT_THAT(Push(), IsEmpty());
}

TEST_F(KeyQueueTest, ASilentRivalDelaysOneElementAndFurtherSignalsAddNothing) {
  for (const uint64_t number : {2, 3}) Block(number);
  Hear({1}, /*empty_tries=*/0, /*head_start=*/milliseconds(7));
  const Clock::Duration end = now_ + kYieldFor + milliseconds(7);
  for (; now_ < end; now_ += milliseconds(9)) {
    queue_.OnSignal(now_);
    EXPECT_THAT(Decide(), IsEmpty());
    EXPECT_EQ(decide_at_, end);
  }
  EXPECT_THAT(Decide(), ElementsAre(2));
  Serve(2);
  EXPECT_THAT(Decide(), ElementsAre(3));
  FindEmpty(3);
  EXPECT_THAT(Push(), ElementsAre(3));
}

TEST_F(KeyQueueTest, ABacklogEndsTheYieldingUntilTheKeyIsEmpty) {
  Block(5);
  Hear({1, 2});
  queue_.OnSignal(now_);
  EXPECT_THAT(Decide(), IsEmpty());
  now_ = decide_at_;
  Hear({2});
  EXPECT_THAT(Decide(), ElementsAre(5));
  Serve(5);
  KeyQueue::Seat newcomer = Arrive(6);
  EXPECT_FALSE(queue_.Detains(newcomer, now_));
  Hear({2}, /*empty_tries=*/1);
  EXPECT_TRUE(queue_.Detains(newcomer, now_));
}

TEST_F(KeyQueueTest, RivalsThatKeepFindingTheKeyEmptyDetainNobodyForEver) {
  Hear({1});
  queue_.OnSignal(now_);
  ASSERT_TRUE(queue_.Detains(Arrive(5), now_));
  const Clock::Duration end = now_ + kLongestYield;
  for (uint64_t empty_tries = 1; now_ < end; now_ += kYieldFor / 2) {
    EXPECT_THAT(Decide(), IsEmpty());
    Hear({1}, empty_tries++);
  }
  EXPECT_THAT(Decide(), ElementsAre(5));
}

TEST_F(KeyQueueTest, ALateReportIsIgnored) {
  Block(2);
  Hear({});
  queue_.OnReport({.proxy = 2, .sequence = 1}, {.claims = {ClaimOf(1)}}, now_);
  EXPECT_THAT(Push(), ElementsAre(2));
}

TEST_F(KeyQueueTest, ReportsChangesOnlyWhileThereAreRivals) {
  Block(1);
  EXPECT_EQ(Reported(), Numbers{1});
  EXPECT_EQ(reason_, Report::Reason::kFirst);
  Block(2);
  EXPECT_EQ(Reported(), std::nullopt);
  Hear({});
  EXPECT_EQ(Reported(), (Numbers{1, 2}));
  EXPECT_EQ(Reported(), std::nullopt);
  Push();
  EXPECT_EQ(Reported(), Numbers{2}) << "the other client has its element";
  now_ += kIdleRivalMemory;
  Push();
  EXPECT_EQ(Reported(), std::nullopt);
}

TEST_F(KeyQueueTest, AClientThatIsPassedTellsAllProxiesOnceASecond) {
  Block(1);
  Reported();
  for (const bool reports : {true, false, true}) {
    queue_.OnSignal(now_);
    Decide();
    FindEmpty(1);
    EXPECT_EQ(Reported().has_value(), reports);
    EXPECT_EQ(reason_, Report::Reason::kPassed);
    now_ += milliseconds(kPassedEvery) / 2;
  }
}

}  // namespace
}  // namespace kdb::blocking

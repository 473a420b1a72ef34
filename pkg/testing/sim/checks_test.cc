// The checks of what clients saw, on histories that are made up.
#include "pkg/testing/sim/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/late_writes.h"

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

using Args = std::vector<std::string>;
using Problems = std::vector<std::string>;

constexpr int64_t kMs = 1'000'000;

Scenario With(std::vector<Fault> faults) {
  Scenario scenario;
  scenario.faults = std::move(faults);
  return scenario;
}

// Answered a millisecond later.
Call Done(Args args, int64_t at_ms, std::optional<std::string> result) {
  Call call{.client = "c", .args = std::move(args), .call = at_ms * kMs};
  call.ret = (at_ms + 1) * kMs;
  call.outcome = Outcome::kDone;
  call.results = {std::move(result)};
  return call;
}

Call Unknown(Args args, int64_t at_ms) {
  return {.client = "d", .args = std::move(args), .call = at_ms * kMs};
}

Problems ProblemsOf(const std::vector<Call>& calls, std::vector<Fault> faults = {}) {
  World world(With(std::move(faults)), false);
  CheckCalls(calls, world);
  return world.problems;
}

TEST(ExpiryCheckTest, AValueIsGoneSoonAfterItsTtl) {
  const Call set = Done({"set", "t0", "[c.1]", "px", "100"}, 0, "OK");
  const Call soon = Done({"get", "t0"}, 2500, "[c.1]");
  const Call late = Done({"get", "t0"}, 2700, "[c.1]");
  EXPECT_THAT(ProblemsOf({set, soon}), IsEmpty());
  EXPECT_THAT(ProblemsOf({set, late}), ElementsAre(HasSubstr("expired value: [c.1]")));
  EXPECT_THAT(ProblemsOf({set, late}, {Fault::kClock}), ElementsAre(HasSubstr("expired value")));
  const Call outlives = Done({"set", "t0", "[c.1]", "px", std::string(kOutlivesAll)}, 0, "OK");
  EXPECT_THAT(ProblemsOf({outlives, late}), IsEmpty());
}

TEST(ExpiryCheckTest, AValueStaysUntilItsTtlIsOver) {
  const auto problems_of_a_miss_at = [](int64_t at_ms) {
    World world(With({}), false);
    world.expiry.watched = true;
    CheckCalls({Done({"set", "t0", "[c.1]", "px", "100"}, 0, "OK"),
                Done({"get", "t0"}, at_ms, std::nullopt)},
               world);
    return world.problems;
  };
  EXPECT_THAT(problems_of_a_miss_at(100), IsEmpty());
  EXPECT_THAT(problems_of_a_miss_at(90), ElementsAre(HasSubstr("not linearizable")));
}

TEST(AccountCheckTest, TheSumIsAlwaysZero) {
  auto saw = [](std::optional<std::string> first, std::optional<std::string> second) {
    Call call = Done({"mget", "x0a", "x0b"}, 0, std::move(first));
    call.results.push_back(std::move(second));
    return call;
  };
  EXPECT_THAT(ProblemsOf({saw("-7", "7"), saw(std::nullopt, std::nullopt), saw("0", std::nullopt)}),
              IsEmpty());
  EXPECT_THAT(ProblemsOf({saw("-7", "8")}), ElementsAre(HasSubstr("whose sum is not 0")));
  EXPECT_THAT(ProblemsOf({saw(std::nullopt, "8")}), ElementsAre(HasSubstr("whose sum is not 0")));
}

// Every command is decided a second after it began.
Problems LateWrites(const std::vector<Call>& calls) {
  World world(With({}), false);
  CheckLateWrites(
      calls, [](int64_t call) { return call + 1000 * kMs; }, world);
  return world.problems;
}

TEST(LateWritesTest, AValueMayNotComeOnceItsWriteIsDecided) {
  const Call set = Unknown({"set", "r0", "[d.1]"}, 0);
  const Call seen = Done({"get", "r0"}, 1200, "[d.1]");
  EXPECT_THAT(LateWrites({set, Done({"get", "r0"}, 900, std::nullopt), seen}), IsEmpty());
  EXPECT_THAT(LateWrites({set, Done({"get", "r0"}, 1100, std::nullopt), seen}),
              ElementsAre(HasSubstr("late write: [d.1] of r0")));
}

TEST(LateWritesTest, ACounterMayNotGrowByWhatIsDecided) {
  const Call incr = Unknown({"incr", "c0"}, 0);
  const Call seen = Done({"get", "c0"}, 1200, "1");
  EXPECT_THAT(LateWrites({incr, Done({"get", "c0"}, 900, std::nullopt), seen}), IsEmpty());
  const Call absent = Done({"get", "c0"}, 1100, std::nullopt);
  EXPECT_THAT(LateWrites({incr, absent, seen}),
              ElementsAre("late write: c0 grew by 1 where 0 INCRs were under way"));
  EXPECT_THAT(LateWrites({incr, absent, Done({"incr", "c0"}, 1150, "1"), seen}), IsEmpty());
}

// What the log says of a -TIMEOUT after so long, where the deadline is 10 s.
Problems TimeoutAfter(milliseconds age, std::vector<Fault> faults = {}) {
  World world(With(std::move(faults)), false);
  OpLog log(world);
  const size_t number = log.Begin("c", {"get", "r0"});
  world.loop.RunFor(age);
  EXPECT_EQ(log.Answer(number, "-TIMEOUT no leader\r\n"), Outcome::kNothing);
  return world.problems;
}

TEST(OpLogTest, ATimeoutComesAtTheDeadline) {
  EXPECT_THAT(TimeoutAfter(milliseconds(10'000)), IsEmpty());
  EXPECT_THAT(TimeoutAfter(milliseconds(3000)), IsEmpty());
  EXPECT_THAT(TimeoutAfter(milliseconds(1000)),
              ElementsAre("get r0 was given up after 1000 ms of 10000"));
  EXPECT_THAT(TimeoutAfter(milliseconds(1000), {Fault::kClock}), IsEmpty());
}

}  // namespace
}  // namespace kdb::sim

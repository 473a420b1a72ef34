#include "operator/controller/lease.h"

#include <gtest/gtest.h>

#include "operator/kube/fake_api_test.h"

namespace kdb::controller {
namespace {

class WallClock final : public Clock {
 public:
  Duration Monotonic() const override { return now; }
  int64_t WallMillis() const override { return now.count() / 1'000'000; }
  Duration now{0};
};

struct LeaseTest : public ::testing::Test {
  kube::FakeApi api;
  WallClock clock;
  Lease a{api, clock, "ns", "kdb-operator", "a"};
  Lease b{api, clock, "ns", "kdb-operator", "b"};
};

TEST_F(LeaseTest, OneHoldsItForAsLongAsItRenews) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_TRUE(a.Hold());
    EXPECT_FALSE(b.Hold());
    clock.now += Lease::kRenewEvery;
  }
}

TEST_F(LeaseTest, AnotherTakesItOverWhenItEnds) {
  EXPECT_TRUE(a.Hold());
  EXPECT_FALSE(b.Hold());
  clock.now += std::chrono::seconds(15);
  EXPECT_TRUE(b.Hold());
  EXPECT_FALSE(a.Hold());
}

TEST_F(LeaseTest, AHolderThatCannotRenewStopsBeforeAnotherStarts) {
  EXPECT_TRUE(a.Hold());
  EXPECT_FALSE(b.Hold());
  api.may_write = [] { return false; };
  clock.now += Lease::kDefaultDeadline - std::chrono::seconds(1);
  EXPECT_TRUE(a.Hold());
  clock.now += std::chrono::seconds(1);
  EXPECT_FALSE(a.held());  // also while a call hangs
  api.may_write = [] { return true; };
  EXPECT_FALSE(b.Hold());
}

TEST_F(LeaseTest, ALongerDeadlineAlsoBindsOperatorsThatDoNotHaveIt) {
  Lease patient(api, clock, "ns", "kdb-operator", "patient", std::chrono::seconds(60));
  EXPECT_TRUE(patient.Hold());
  EXPECT_FALSE(b.Hold());
  clock.now += std::chrono::seconds(59);
  EXPECT_TRUE(patient.held());
  clock.now += std::chrono::seconds(30);
  EXPECT_FALSE(patient.held());
  EXPECT_FALSE(b.Hold());
  clock.now += std::chrono::seconds(1);
  EXPECT_TRUE(b.Hold());
}

TEST_F(LeaseTest, AnotherTakesItOverAtOnceWhenItIsReleased) {
  EXPECT_TRUE(a.Hold());
  a.Release();
  EXPECT_TRUE(b.Hold());
}

}  // namespace
}  // namespace kdb::controller

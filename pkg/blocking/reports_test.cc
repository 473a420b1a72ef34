// The messages with which proxies report their clients.
#include "pkg/blocking/reports.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::blocking {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ReportsTest : public ::testing::Test, pubsub::Uplink {
 protected:
  // Returns the reports in the message, with the times of their claims in milliseconds.
  static std::vector<std::string> Read(Reports& reader, std::string_view message,
                                       milliseconds now) {
    std::vector<std::string> lines;
    reader.Receive(
        message, now, [&](const std::string& queue, const Reporter&, const Report& report) {
          lines.push_back(fmt::format("{} {}", queue, report.empty_tries));
          for (const Claim& claim : report.claims)
            lines.back() += fmt::format(" {}@{}", claim.ticket, claim.since / milliseconds(1));
        });
    return lines;
  }

  Reports one_{*this, 0, /*proxy=*/1};
  Reports other_{*this, 0, /*proxy=*/2};
  std::vector<std::string> messages_;
  int subscriptions_ = 0;

 private:
  void Subscribe(const pubsub::Ticket&, pubsub::Changes) override { ++subscriptions_; }
  void Submit(const pubsub::Ticket&, uint64_t, pubsubpb::Request request) override {
    EXPECT_EQ(request.publish().kind(), pubsubpb::SIGNAL);
    messages_.push_back(request.publish().payload());
  }
};

TEST_F(ReportsTest, AgesSurviveDifferentClocks) {
  const Report report{.claims = {one_.NewClaim(milliseconds(10)), one_.NewClaim(milliseconds(25))}};
  one_.Add("a", report, milliseconds(30));
  one_.Add("b", {.empty_tries = 7}, milliseconds(30));
  one_.Flush();
  one_.Flush();
  ASSERT_EQ(messages_.size(), 1);
  EXPECT_EQ(subscriptions_, 1);
  EXPECT_THAT(Read(other_, messages_[0], milliseconds(1000)),
              ElementsAre("a 0 1@980 2@995", "b 7"));
}

TEST_F(ReportsTest, ItsOwnMessagesGiveADistantProxyABoundedHeadStart) {
  one_.Add("a", {}, {});
  one_.Flush();
  auto head_start = [this](milliseconds round_trip, milliseconds now) {
    for (int i = 0; i < 50; ++i) EXPECT_THAT(Read(one_, messages_[0], round_trip), IsEmpty());
    return std::chrono::round<milliseconds>(now - one_.NewClaim(now).since);
  };
  EXPECT_EQ(head_start(milliseconds(5000), milliseconds(6000)), 2 * kLongestRoundTrip);
  EXPECT_EQ(head_start(milliseconds(10), milliseconds(7000)), milliseconds(20));
}

TEST_F(ReportsTest, DamagedAndUnknownMessagesGiveNothing) {
  one_.Add("a", {.claims = {one_.NewClaim({})}}, {});
  one_.Flush();
  one_.Add("a", {.claims = std::vector<Claim>(kMaxClaims + 1)}, {});
  one_.Flush();
  const std::string whole = messages_[0];
  for (size_t size = 0; size < whole.size(); ++size)
    EXPECT_THAT(Read(other_, whole.substr(0, size), {}), IsEmpty()) << size;
  EXPECT_THAT(Read(other_, "\x02" + whole.substr(1), {}), IsEmpty());
  EXPECT_THAT(Read(other_, messages_[1], {}), IsEmpty());
}

}  // namespace
}  // namespace kdb::blocking

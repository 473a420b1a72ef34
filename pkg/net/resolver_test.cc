#include "pkg/net/resolver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "pkg/testing/manual.h"

namespace kdb::net {
namespace {

// Name servers and a loop, in simulated time. A question is written as "name A" or "name AAAA".
class ResolverTest : public ::testing::Test, public Executor {
 protected:
  using Millis = std::chrono::milliseconds;
  using Questions = std::vector<std::string>;

  class Servers final : public NameServers {
   public:
    explicit Servers(ResolverTest& test) : test_(test) {}
    IpAddresses InHostsFile(const std::string& host) override {
      return host == "listed" || host == "own.svc.b"
                 ? IpAddresses{asio::ip::make_address("10.9.9.9")}
                 : IpAddresses{};
    }
    SearchList ReadSearchList() override { return {.domains = test_.domains_}; }
    Question Ask(const std::string& name, IpFamily family, NameClient::Done done) override {
      const std::string question = name + (family == IpFamily::kV4 ? " A" : " AAAA");
      test_.asked_.push_back(question);
      auto waiting = std::make_shared<NameClient::Done>(std::move(done));
      const bool silent = test_.silent_.contains(question);
      absl::StatusOr<IpAddresses> answer = test_.AnswerTo(name, family);
      if (silent) answer = absl::UnavailableError("no answer");
      test_.PostAfter(Millis(silent ? 3500 : 1), [weak = std::weak_ptr(waiting), answer] {
        if (auto tell = weak.lock()) (*tell)(answer);
      });
      return waiting;
    }

   private:
    ResolverTest& test_;
  };

  std::vector<std::string> domains_ = {"a", "b"};

  void Post(Task task) override { PostAfter({}, std::move(task)); }
  void PostAfter(std::chrono::nanoseconds delay, Task task) override {
    tasks_.emplace(clock_.now + delay, std::move(task));
  }
  size_t Backlog() const override { return 0; }

  absl::StatusOr<IpAddresses> AnswerTo(const std::string& name, IpFamily family) {
    if (!zone_.contains(name)) return absl::NotFoundError("no such name");
    IpAddresses found;
    for (const std::string& text : zone_[name]) {
      const asio::ip::address address = asio::ip::make_address(text);
      if (address.is_v4() == (family == IpFamily::kV4)) found.push_back(address);
    }
    return found;
  }
  void Pass(Clock::Duration span) {
    const Clock::Duration until = clock_.now + span;
    while (!tasks_.empty() && tasks_.begin()->first <= until) {
      auto next = tasks_.extract(tasks_.begin());
      clock_.now = next.key();
      next.mapped()();
    }
    clock_.now = until;
  }
  void Begin(const std::string& host) {
    resolver_->LookUp(host, [this, host](const absl::StatusOr<IpAddresses>& found) {
      std::string& text = told_[host] = std::string(found.status().message());
      for (const auto& address : found.value_or(IpAddresses())) {
        text += (text.empty() ? "" : " ") + address.to_string();
      }
      ++answers_;
    });
  }
  // The answer within 100 ms; then a second passes. `asked_` has the questions of this look-up.
  std::string Find(const std::string& host) {
    asked_.clear();
    told_.erase(host);
    Begin(host);
    Pass(Millis(100));
    std::string answer = told_[host];
    Pass(Millis(1000));
    return answer;
  }
  // Looks up the names kv-0, kv-1, ... ten times a second. Returns the number of questions.
  size_t KeepAsking(int names, int seconds) {
    asked_.clear();
    for (int turn = 0; turn < seconds * 10; ++turn) {
      for (int i = 0; i < names; ++i) Begin("kv-" + std::to_string(i));
      Pass(Millis(100));
    }
    return asked_.size();
  }
  void AddNames(int names) {
    for (int i = 0; i < names; ++i) zone_["kv-" + std::to_string(i) + ".b"] = {"10.0.0.1"};
  }

  std::map<std::string, std::vector<std::string>> zone_{{"kv.b", {"10.0.0.1"}}};
  std::set<std::string> silent_;
  Questions asked_;
  std::map<std::string, std::string> told_;
  int answers_ = 0;
  testing::ManualClock clock_;
  std::multimap<Clock::Duration, Task> tasks_;
  std::optional<Resolver> resolver_{std::in_place, std::make_unique<Servers>(*this), *this, clock_};
};

TEST_F(ResolverTest, TheSearchEndsAtTheFirstNameWithAnAddress) {
  EXPECT_EQ(Find("kv"), "10.0.0.1");
  EXPECT_EQ(asked_, (Questions{"kv.a A", "kv.a AAAA", "kv.b A", "kv.b AAAA"}));
}

TEST_F(ResolverTest, TheHostsFileComesFirst) {
  EXPECT_EQ(Find("listed"), "10.9.9.9");
  EXPECT_EQ(asked_, Questions{});
}

TEST_F(ResolverTest, ASilentFamilyIsNeitherAwaitedNorWrittenOff) {
  zone_["kv.b"].push_back("fd00::1");
  silent_ = {"kv.b AAAA"};
  EXPECT_EQ(Find("kv"), "10.0.0.1");
  silent_.clear();
  EXPECT_EQ(Find("kv"), "10.0.0.1 fd00::1");
}

TEST_F(ResolverTest, AKnownNameCostsOneQueryAlsoWhileItIsGone) {
  Find("kv");
  zone_.clear();
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(Find("kv"), "Domain name not found");
    EXPECT_EQ(asked_, Questions{"kv.b A"});
  }
  zone_["kv.b"] = {"10.0.0.2"};
  EXPECT_EQ(Find("kv"), "10.0.0.2");
  EXPECT_EQ(Find("kv"), "10.0.0.2");
  EXPECT_EQ(asked_, Questions{"kv.b A"});
}

TEST_F(ResolverTest, FollowsANameToIpv6AndFindsItThereAfterAnAbsence) {
  Find("kv");
  zone_["kv.b"] = {"fd00::1"};
  EXPECT_EQ(Find("kv"), "fd00::1");
  EXPECT_EQ(Find("kv"), "fd00::1");
  EXPECT_EQ(asked_, Questions{"kv.b AAAA"});
  zone_.clear();
  Find("kv");
  zone_["kv.b"] = {"fd00::2"};
  EXPECT_EQ(Find("kv"), "fd00::2");
}

TEST_F(ResolverTest, FindsANameThatMovedToAnotherDomainInTheEnd) {
  Find("kv");
  zone_ = {{"kv.a", {"10.0.0.2"}}};
  Pass(Resolver::kSearchEvery);
  EXPECT_EQ(Find("kv"), "10.0.0.2");
}

TEST_F(ResolverTest, SilenceIsNotTakenForAMissingName) {
  silent_ = {"kv.a A", "kv.a AAAA"};
  Begin("kv");
  Pass(Millis(4000));
  EXPECT_EQ(told_["kv"], "no answer");
}

TEST_F(ResolverTest, CallersShareALookUpAndAFreshAnswer) {
  Begin("kv");
  Begin("kv");
  Pass(Resolver::kReuse / 2);
  Begin("kv");
  Pass(Millis(1));
  EXPECT_EQ(answers_, 3);
  EXPECT_EQ(asked_.size(), 4u);
}

TEST_F(ResolverTest, BacksOffToAboutOneQueryASecondForAName) {
  AddNames(1);
  KeepAsking(1, 10);
  EXPECT_THAT(KeepAsking(1, 20), ::testing::AllOf(::testing::Ge(19), ::testing::Le(22)));
}

TEST_F(ResolverTest, ManyNamesShareFourQueriesASecondAndEachGetsItsTurn) {
  AddNames(12);
  KeepAsking(12, 10);
  zone_.clear();
  EXPECT_LE(KeepAsking(12, 30), 4 * 30 + 1u);
  EXPECT_EQ(std::set(asked_.begin(), asked_.end()).size(), 12u);
  zone_["kv-7.b"] = {"10.0.0.7"};
  KeepAsking(12, 4);
  EXPECT_EQ(told_["kv-7"], "10.0.0.7");
  zone_["kv.b"] = {"10.0.0.1"};
  EXPECT_EQ(Find("kv"), "10.0.0.1") << "a first look-up does not wait for the budget";
}

TEST_F(ResolverTest, ALargeClusterIsFoundSoonAfterItReturns) {
  AddNames(192);
  KeepAsking(192, 1);
  zone_.clear();
  KeepAsking(192, 20);
  ASSERT_EQ(told_["kv-0"], "Domain name not found");
  AddNames(192);
  KeepAsking(192, 12);
  EXPECT_THAT(told_, ::testing::Each(::testing::Pair(::testing::_, "10.0.0.1")));
}

TEST_F(ResolverTest, AsksAgainSoonAfterABurstHasTimedOut) {
  AddNames(16);
  for (int i = 0; i < 16; ++i) {
    for (const char* type : {".a A", ".a AAAA"}) silent_.insert("kv-" + std::to_string(i) + type);
  }
  KeepAsking(16, 8);
  ASSERT_EQ(told_["kv-0"], "no answer");
  silent_.clear();
  KeepAsking(16, 3);
  EXPECT_EQ(told_["kv-0"], "10.0.0.1");
}

TEST_F(ResolverTest, TheSearchGoesOnAlthoughIpv6IsNeverAnswered) {
  silent_ = {"kv.a AAAA", "kv.b AAAA"};
  Begin("kv");
  Pass(3 * Resolver::kOtherFamily);
  EXPECT_EQ(told_["kv"], "10.0.0.1");
}

TEST_F(ResolverTest, ItsEndDropsAllAnswers) {
  Begin("kv");
  Begin("listed");
  resolver_.reset();
  Pass(Millis(5000));
  EXPECT_EQ(answers_, 0);
}

TEST_F(ResolverTest, APodFindsItsOwnNameInTheHostsFile) {
  domains_ = {"svc.b", "b"};
  EXPECT_EQ(Find("own.svc"), "10.9.9.9");
  EXPECT_TRUE(asked_.empty());
}

}  // namespace
}  // namespace kdb::net

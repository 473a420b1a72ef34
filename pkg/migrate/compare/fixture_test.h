// For tests: a comparison of fake servers. Their time is 1,000,000 ms, and pauses take none.
#pragma once

#include <gmock/gmock.h>

#include "pkg/migrate/compare/compare.h"
#include "pkg/migrate/compare/fake_redis_test.h"
#include "pkg/testing/manual.h"

namespace kdb::migrate::compare {

class CompareFixture : public ::testing::Test {
 protected:
  using Lines = std::vector<std::string>;

  CompareFixture() {
    const auto dial = [this](const std::string& address) { return servers_.at(address).Dial(); };
    options_.sources = {"a:1"};
    options_.target = "b:1";
    options_.source_access = {"source", "", "", dial};
    options_.target_access = {"target", "", "", dial};
    options_.sleep = [this](std::chrono::milliseconds pause) {
      pauses_.push_back(pause.count());
      during_pause_();
    };
    options_.report = [this](const std::string& subject, const Finding& finding) {
      lines_.push_back(subject + ": " + finding.detail);
    };
  }

  FakeRedis& Add(const std::string& address) {
    servers_[address].id = "id of " + address;
    return servers_[address];
  }
  void PutBoth(const std::string& key, const FakeValue& value) { from_[key] = to_[key] = value; }

  // Returns the findings, or the error.
  Lines Run() {
    lines_.clear();
    pauses_.clear();
    absl::StatusOr<Summary> summary = Compare(options_, clock_);
    if (!summary.ok()) return {std::string(summary.status().message())};
    summary_ = *std::move(summary);
    return lines_;
  }
  // For the only finding, of the key "k" in database 0.
  void ExpectFinding(Kind kind, const std::string& detail) {
    EXPECT_EQ(Run(), Lines{"database 0, key \"k\": " + detail});
    EXPECT_EQ(summary_.findings, (std::map<Kind, uint64_t>{{kind, 1}}));
  }
  void ExpectEqualWith(std::string_view note) {
    EXPECT_EQ(Run(), Lines{});
    EXPECT_EQ(summary_.notes, (NoteCounts{{note, 1}}));
  }

  std::map<std::string, FakeRedis> servers_;
  FakeRedis& source_ = Add("a:1");
  FakeRedis& target_ = Add("b:1");
  FakeRedis::Database& from_ = source_.databases[0];
  FakeRedis::Database& to_ = target_.databases[0];
  testing::ManualClock clock_;
  Options options_;
  std::function<void()> during_pause_ = [] {};
  std::vector<int64_t> pauses_;
  Lines lines_;
  Summary summary_;
};

}  // namespace kdb::migrate::compare

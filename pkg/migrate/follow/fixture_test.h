// For tests: whole imports between fake servers. By default they switch and confirm at once.
#pragma once

#include <gmock/gmock.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/migrate/follow/fake_runtime_test.h"
#include "pkg/migrate/follow/fake_servers_test.h"
#include "pkg/migrate/follow/follow.h"

namespace kdb::migrate::follow {

using ::testing::HasSubstr;
using ::testing::Not;
using Fate = FakeTarget::Fate;

inline bool HasCommand(const std::vector<Command>& commands, const std::string& name) {
  return std::ranges::any_of(commands, [&](const Command& command) { return command[0] == name; });
}

class FollowFixture : public ::testing::Test {
 protected:
  FollowFixture() {
    const auto dial = [this](const std::string& address) {
      return address == "target:1" ? target_.Dial() : sources_.at(address).Dial();
    };
    options_ = {.source = "a:1",
                .target = "target:1",
                .source_access = {"source", "", "", dial},
                .target_access = {"target", "", "", dial},
                .max_spool_bytes = 4000,
                .switches = true};
    source_.Do("SET k old");
  }

  void At(const std::string& line, std::function<void()> event) {
    runtime_->once[line] = std::move(event);
  }
  void WriteAt(const std::string& line, const std::string& command) {
    At(line, [this, command] { source_.Do(command); });
  }
  void Interrupt() { runtime_->Stop(absl::CancelledError("interrupted")); }

  void ExpectEnding(Ending ending, const std::string& words) {
    runtime_->once.emplace("clients may move", [this] { runtime_->word = "done"; });
    ++options_.run_id;
    const Result result = Follow(options_, *runtime_);
    said_ = runtime_->said;
    warning_ = result.warning;
    EXPECT_EQ(result.ending, ending) << said_ << result.error;
    EXPECT_THAT(result.error, HasSubstr(words));
    runtime_ = std::make_unique<FakeRuntime>();
  }
  void ExpectSwitch() {
    ExpectEnding(Ending::kSwitched, "");
    EXPECT_EQ(target_.Content(), source_.Content());
    EXPECT_EQ(target_.hold, "0");
    EXPECT_EQ(source_.pauses, 0);
  }
  void LeaveUnfinished() {
    At("caught up", [this] { Interrupt(); });
    ExpectEnding(Ending::kStopped, "interrupted");
  }

  std::map<std::string, FakeSource> sources_;
  FakeSource& source_ = sources_["a:1"];
  FakeTarget target_;
  Options options_;
  std::unique_ptr<FakeRuntime> runtime_ = std::make_unique<FakeRuntime>();
  std::string said_;
  std::string warning_;
};

}  // namespace kdb::migrate::follow

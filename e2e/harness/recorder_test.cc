#include "e2e/harness/recorder.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace kdb::e2e {
namespace {

using nlohmann::json;

testing::Operation Write() {
  return {.key = "k", .kind = testing::OpKind::kSet, .argument = "v", .client = "c"};
}

Outcome OutcomeOf(const std::string& error) {
  return Recorder().Record(Write(), Reply{Reply::Type::kError, error});
}

TEST(Recorder, KnowsWhatErrorsMean) {
  EXPECT_EQ(OutcomeOf("TIMEOUT no leader"), Outcome::kRefused);
  EXPECT_EQ(OutcomeOf("UNKNOWN no answer"), Outcome::kUnknown);
  for (const char* error : {"OOM full", "BUSY x", "CLUSTERDOWN x", "LOADING x", "ERR x"}) {
    EXPECT_EQ(OutcomeOf(error), Outcome::kWrong) << error;
  }
}

TEST(Recorder, OnlyABrokenConnectionMayLeaveAWriteOpen) {
  auto summary = [](const absl::Status& why) {
    Recorder recorder;
    recorder.RecordNoReply(Write(), why);
    EXPECT_EQ(recorder.history().size(), 1u);
    return json::parse(recorder.Summary());
  };
  json broken = summary(absl::UnavailableError("closed"));
  EXPECT_EQ(broken["unknown"], 1);
  EXPECT_EQ(broken["hung"], 0);
  EXPECT_TRUE(broken["wrong"].empty());
  EXPECT_EQ(summary(absl::DeadlineExceededError("silent"))["hung"], 1);
  EXPECT_EQ(summary(absl::InternalError("no reply: x"))["wrong"]["no reply: x"], 1);
}

}  // namespace
}  // namespace kdb::e2e

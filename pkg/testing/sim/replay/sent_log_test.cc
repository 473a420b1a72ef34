#include "pkg/testing/sim/replay/sent_log.h"

#include <gtest/gtest.h>

#include <vector>

#include "pkg/kv/entry.h"

namespace kdb::sim {
namespace {

// Each entry raises the feature version, and its result names that version.
class SentLogTest : public ::testing::Test {
 protected:
  static catalog::BirthCertificate Birth() {
    catalog::BirthCertificate birth;
    birth.set_cluster_id("replayed");
    birth.set_gid(1);
    birth.add_hash_seed(1);
    birth.add_hash_seed(2);
    birth.add_members()->set_id(1);
    return birth;
  }

  void Send(SentLog::Position previous, raft::Term term, uint32_t level) {
    raft::Message append;
    append.type = raft::MessageType::kAppend;
    append.index = previous.first;
    append.log_term = previous.second;
    append.entries.push_back({.index = previous.first + 1,
                              .term = term,
                              .data = Payload(kv::EncodeEntry(kv::EntryKind::kRaiseLevel, 0,
                                                              kv::EncodeRaiseLevel(level)))});
    log_.Note(append);
  }

  absl::Status Replay(SentLog::Position last) {
    return log_.Replay(last, {}, [this](std::string_view result) {
      levels_.push_back(kv::DecodeRaiseLevel(result).value());
    });
  }

  SentLog log_{Birth()};
  std::vector<uint32_t> levels_;
};

TEST_F(SentLogTest, AnEntryThatALaterLeaderReplacedIsLeftOut) {
  Send({0, 0}, /*term=*/1, /*level=*/1);
  Send({1, 1}, /*term=*/1, /*level=*/9);
  Send({1, 1}, /*term=*/2, /*level=*/2);
  Send({2, 2}, /*term=*/2, /*level=*/3);
  ASSERT_EQ(Replay({3, 2}), absl::OkStatus());
  EXPECT_EQ(levels_, (std::vector<uint32_t>{1, 2, 3}));
}

TEST_F(SentLogTest, ALogWithAGapIsNotApplied) {
  Send({0, 0}, /*term=*/1, /*level=*/1);
  Send({2, 1}, /*term=*/1, /*level=*/3);
  EXPECT_TRUE(absl::IsNotFound(Replay({3, 1})));
  EXPECT_TRUE(levels_.empty());
}

}  // namespace
}  // namespace kdb::sim

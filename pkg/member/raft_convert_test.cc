#include "pkg/member/raft_convert.h"

#include <gtest/gtest.h>

namespace kdb::member {
namespace {

TEST(RaftConvertTest, VitalsArriveUnlessTheyAreMissingOrUnknown) {
  raft::Message message;
  raftpb::Message sent;
  ToProto(message, &sent);
  EXPECT_EQ(FromProto(&sent)->vitals, std::nullopt);
  message.vitals = raft::Vitals{7, {300, raft::Delay::kCpu}, 200, raft::Sickness::kCutOff};
  ToProto(message, &sent);
  EXPECT_EQ(FromProto(&sent)->vitals, message.vitals);
  sent.mutable_vitals()->set_sickness(5);
  EXPECT_EQ(FromProto(&sent)->vitals, std::nullopt);
}

TEST(RaftConvertTest, AReadingOfLogTimeArrives) {
  raft::Message message;
  message.log_time = {.term = 3, .index = 70, .ms = 1'700'000'000'000};
  raftpb::Message sent;
  ToProto(message, &sent);
  EXPECT_EQ(FromProto(&sent)->log_time, message.log_time);
}

}  // namespace
}  // namespace kdb::member

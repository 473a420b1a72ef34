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

}  // namespace
}  // namespace kdb::member

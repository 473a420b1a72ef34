#include "pkg/wire/loan.h"

#include <gtest/gtest.h>

#include <string>

namespace kdb::wire {
namespace {

constexpr LoanId kAttempt{.home = 3, .deadline_ms = 300, .high = UINT64_MAX, .low = 5};
constexpr std::string_view kLargestVarint = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";

// Returns the bytes of kAttempt between two others.
std::string WithAttempt(std::string before, std::string_view after) {
  return before.append("\x03\xac\x02").append(kLargestVarint).append("\x05").append(after);
}

// Checks that the message has these bytes, and that no part or extension of them is a message.
template <typename Message>
void ExpectBytes(const Message& message, const std::string& expected, size_t checksum_bytes = 0) {
  const std::string bytes = EncodeLoanMessage(message);
  EXPECT_EQ(bytes.substr(0, bytes.size() - checksum_bytes), expected);
  EXPECT_EQ(EncodeLoanMessage(DecodeLoanMessage<Message>(bytes).value()), bytes);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_TRUE(absl::IsInvalidArgument(DecodeLoanMessage<Message>(bytes.substr(0, size)).status()))
        << size;
  }
  EXPECT_FALSE(DecodeLoanMessage<Message>(bytes + '\0').ok());
  EXPECT_FALSE(DecodeLoanMessage<Message>("\x02" + bytes.substr(1)).ok());
}

template <typename Message>
void ExpectEveryFlippedBitIsFound(const Message& message) {
  const std::string bytes = EncodeLoanMessage(message);
  for (size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    std::string damaged = bytes;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
    EXPECT_FALSE(DecodeLoanMessage<Message>(damaged).ok()) << bit;
  }
}

// Logs and stored replies keep these bytes, so they are frozen.
TEST(LoanMessageTest, OpsAndTheirAnswersKeepTheirBytes) {
  ExpectBytes(LoanOp{.kind = LoanKind::kReturn,
                     .id = kAttempt,
                     .claimant = {6, 7},
                     .no_room = true,
                     .lender = 2,
                     .slots = {1, 1023},
                     .wants = {{64, 1, WantKind::kRecord, "k"}},
                     .outcome = "o",
                     .settled = {{1, 2, 3, 4}}},
              WithAttempt("\x01\x03",
                          "\x06\x07\x01\x02\x02\x01\xff\x07\x01\x40\x01\x01\x01k\x01o"
                          "\x01\x01\x02\x03\x04"));
  ExpectBytes(
      LoanAnswer{
          .code = LoanCode::kMoved, .moved = {{9, 2, 8}}, .served = 4, .body = "p", .busy = {7}},
      "\x01\x02\x01\x09\x02\x08\x04\x01p\x01\x07");
}

TEST(LoanMessageTest, RunsAndTheirAnswersKeepTheirBytes) {
  ExpectBytes(wire::Run{.id = kAttempt,
                        .claimant = {6, 7},
                        .patience_ms = 100,
                        .no_room = true,
                        .slots = {9},
                        .parcels = {"p", "qq"},
                        .barred = {7}},
              WithAttempt("\x01", "\x06\x07\x64\x01\x01\x09\x02\x01p\x02qq\x01\x07"));
  ExpectBytes(RunAnswer{.code = LoanCode::kNeeds,
                        .moved = {{9, 2, 8}},
                        .misses = {{4, {64, 1, WantKind::kRecord, "k"}}},
                        .results = "r",
                        .outcomes = {{2, "o"}},
                        .busy = {7}},
              "\x01\x05\x01\x09\x02\x08\x01\x04\x40\x01\x01\x01k\x01r\x01\x02\x01o\x01\x07");
}

TEST(LoanMessageTest, StepsFollowTheOtherFields) {
  const std::string in_order = EncodeLoanMessage(wire::Run{.expires_in_order = true});
  EXPECT_EQ(in_order, EncodeLoanMessage(wire::Run{}) + std::string("\0\0\0\0\x01", 5));
  EXPECT_TRUE(DecodeLoanMessage<wire::Run>(in_order).value().expires_in_order);
  const std::string run = EncodeLoanMessage(wire::Run{.steps = {0, 300}});
  EXPECT_EQ(run, EncodeLoanMessage(wire::Run{}) + std::string("\x02\0\xac\x02", 4));
  EXPECT_EQ(DecodeLoanMessage<wire::Run>(run)->steps, (std::vector<int64_t>{0, 300}));
  const std::string answer = EncodeLoanMessage(RunAnswer{.steps = {kOutOfSteps}});
  EXPECT_EQ(DecodeLoanMessage<RunAnswer>(answer)->steps, std::vector<int64_t>{kOutOfSteps});
}

TEST(LoanMessageTest, ParcelsAndOutcomesKeepTheirBytesAndHaveAChecksum) {
  const Parcel parcel{kAttempt, 2, 10, 11, 12, true, {{9, 3, 2, 1}}, "r"};
  ExpectBytes(parcel, WithAttempt("\x01", "\x02\x0a\x0b\x0c\x01\x01\x09\x03\x02\x01\x01r"), 4);
  ExpectEveryFlippedBitIsFound(parcel);
  const Outcome outcome{kAttempt, 11, 12, {{9, 3, 2, 1}}, "r"};
  ExpectBytes(outcome, WithAttempt("\x01", "\x0b\x0c\x01\x09\x03\x02\x01\x01r"), 4);
  ExpectEveryFlippedBitIsFound(outcome);
}

TEST(LoanMessageTest, TheHomesLevelAndTheCalendarFollowAsListsOfOne) {
  const std::string lend = EncodeLoanMessage(LoanOp{.kind = LoanKind::kLend});
  EXPECT_EQ(EncodeLoanMessage(LoanOp{.kind = LoanKind::kLend, .home_level = 13}),
            lend + "\x01\x0d");
  EXPECT_EQ(DecodeLoanMessage<LoanOp>(lend + "\x01\x0d")->home_level, 13);
  EXPECT_EQ(DecodeLoanMessage<LoanOp>(lend)->home_level, std::nullopt);
  EXPECT_FALSE(DecodeLoanMessage<LoanOp>(lend + "\x02\x0d\x0d").ok());
  const Parcel parcel{.id = kAttempt, .right_from_ms = 0};
  EXPECT_EQ(DecodeLoanMessage<Parcel>(EncodeLoanMessage(parcel))->right_from_ms, 0);
}

TEST(LoanMessageTest, NumbersMustFitTheirFields) {
  using std::string_literals::operator""s;
  EXPECT_TRUE(DecodeLoanMessage<LoanAnswer>("\x01\x08\x01\xff\xff\x03\0\0\0\0\0"s).ok());
  for (const std::string& bytes : {
           "\x01\x09\0\0\0\0"s,                      // an unknown code
           "\x01\x80\0\0\0\0\0"s,                    // a padded varint
           "\x01\0\x01\x80\x80\x04\0\0\0\0\0"s,      // a slot of 17 bits
           "\x01\0\xff\xff\xff\xff\x0f\0\0\0\0\0"s,  // more items than bytes
       }) {
    EXPECT_FALSE(DecodeLoanMessage<LoanAnswer>(bytes).ok()) << ::testing::PrintToString(bytes);
  }
  EXPECT_FALSE(DecodeLoanMessage<LoanOp>(EncodeLoanMessage(LoanOp{.kind = LoanKind{8}})).ok());
  EXPECT_FALSE(DecodeLoanMessage<LoanOp>(EncodeLoanMessage(LoanOp{.id = {1, -1}})).ok());
}

TEST(LoanMessageTest, AnOpOfALoanHasOneCommandAndNoSlots) {
  Op op;
  op.commands = {{kLoanCommand, "op"}};
  EXPECT_TRUE(IsLoanOp(op, kLoanCommand));
  EXPECT_FALSE(IsLoanOp(op, kFetchCommand));
  op.slots = {1};
  EXPECT_FALSE(IsLoanOp(op, kLoanCommand));
  op.slots.clear();
  op.commands = {{kRunCommand, "run"}};
  EXPECT_FALSE(IsLoanOp(op, kRunCommand));
  op.commands[0].emplace_back("batch");
  EXPECT_TRUE(IsLoanOp(op, kRunCommand));
  op.kind = OpKind::kMulti;
  EXPECT_FALSE(IsLoanOp(op, kRunCommand));
}

TEST(LoanMessageTest, TheTimeOfScriptsFollowsAllOtherFields) {
  const std::string parcel = EncodeLoanMessage(Parcel{.id = kAttempt});
  ExpectBytes(Parcel{.id = kAttempt, .script_time_us = 9},
              parcel.substr(0, parcel.size() - 4) + std::string("\0\0\0\x01\x09", 5), 4);
  const std::string outcome = EncodeLoanMessage(Outcome{.id = kAttempt});
  ExpectBytes(Outcome{.id = kAttempt, .script_time_us = 9},
              outcome.substr(0, outcome.size() - 4) + "\x01\x09", 4);
}

}  // namespace
}  // namespace kdb::wire

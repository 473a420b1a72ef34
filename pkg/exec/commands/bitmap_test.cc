// The bitmap family by table: what exec_differential_test.cc does not show, and examples to read.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/transcript_test.h"

namespace kdb::exec {
namespace {

constexpr char kBadOffset[] = "-ERR bit offset is not an integer or out of range\r\n";

class BitmapTest : public TranscriptTest {};

TEST_F(BitmapTest, BitsAreNumberedFromTheHighestOfTheFirstByte) {
  Play({{"SETBIT k 1 1", ":0\r\n"},
        {"SETBIT k 7 1", ":0\r\n"},
        {"GET k", "$1\r\nA\r\n"},
        {"SETBIT k 7 0", ":1\r\n"},
        {"GET k", "$1\r\n@\r\n"},
        {"GETBIT k 1", ":1\r\n"},
        {"GETBIT k 99", ":0\r\n"},
        {"BITCOUNT k", ":1\r\n"},
        {"BITPOS k 1", ":1\r\n"}});
}

TEST_F(BitmapTest, SetBitKeepsTheExpiryAndWritesOnlyChanges) {
  Play({{"SET k A EX 100", "+OK\r\n"}, {"SETBIT k 7 1", ":1\r\n"}});
  EXPECT_EQ(shard_.rev(), 1u);
  Play({{"SETBIT k 20 0", ":0\r\n"}, {"STRLEN k", ":3\r\n"}, {"TTL k", ":100\r\n"}});
  EXPECT_EQ(shard_.rev(), 2u);
}

TEST_F(BitmapTest, ValuesStayWithinTheLimit) {
  shard_.limits().max_value_bytes = 4;
  Play({{"SETBIT k 32 1", kBadOffset},
        {"SETBIT k 31 1", ":0\r\n"},
        {"GETBIT k 32", ":0\r\n"},
        {"GETBIT k 4294967296", kBadOffset},
        {"BITFIELD k SET u8 25 1", kBadOffset},
        {"BITFIELD k INCRBY u8 24 1", "*1\r\n:2\r\n"},
        {"BITFIELD k GET u8 25", "*1\r\n:4\r\n"},
        {"STRLEN k", ":4\r\n"}});
}

TEST_F(BitmapTest, FieldsOverflowAsTold) {
  Play({{"BITFIELD k SET u8 0 255 INCRBY u8 0 1", "*2\r\n:0\r\n:0\r\n"},
        {"BITFIELD k OVERFLOW SAT INCRBY i8 0 200 INCRBY i8 0 -300", "*2\r\n:127\r\n:-128\r\n"},
        {"BITFIELD k OVERFLOW FAIL SET u8 0 256 GET u8 0", "*2\r\n$-1\r\n:128\r\n"},
        {"BITFIELD_RO k GET u4 0 GET i4 0", "*2\r\n:8\r\n:-8\r\n"},
        {"BITFIELD_RO k SET u8 0 1", "-ERR BITFIELD_RO only supports the GET subcommand\r\n"}});
  shard_.set_version(resp::Version::kResp3);
  EXPECT_EQ(shard_("BITFIELD k OVERFLOW FAIL SET u8 0 256"), "*1\r\n_\r\n");
}

TEST_F(BitmapTest, BitOpTakesAnyNumberOfKeys) {
  Play({{"MSET a abc b ABCD x gone", "+OK\r\n"},
        {"BITOP OR d a b", ":4\r\n"},
        {"GET d", "$4\r\nabcD\r\n"},
        {"BITOP AND d a b", ":4\r\n"},
        {"GETRANGE d 0 2", "$3\r\nABC\r\n"},
        {"BITOP XOR d a a none", ":3\r\n"},
        {"BITCOUNT d", ":0\r\n"},
        {"BITOP NOT x none", ":0\r\n"},
        {"EXISTS x", ":0\r\n"}});
}

// One key, named again and again, would otherwise be as much work as one likes.
TEST_F(BitmapTest, BitOpReadsNoMoreThanItsLimit) {
  ASSERT_EQ(shard_("SETBIT k 134217727 1"), ":0\r\n");
  std::vector<std::string> args = {"BITOP", "OR", "d"};
  args.resize(3 + 8, "k");
  EXPECT_EQ(shard_.Run(args), ":16777216\r\n");
  args.emplace_back("k");
  EXPECT_THAT(shard_.Run(args), ::testing::StartsWith("-ERR the strings have more than 128 MiB"));
}

}  // namespace
}  // namespace kdb::exec

// Large strings, which lie in chunks apart from their heads. Here a head holds 8 bytes and a chunk
// 4, unless a test says otherwise.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "pkg/base/damage.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/transcript_test.h"

namespace kdb::exec {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

std::string Bulk(std::string_view value) {
  return fmt::format("${}\r\n{}\r\n", value.size(), value);
}

class StringChunksTest : public TranscriptTest {
 protected:
  StringChunksTest() {
    shard_.limits().max_head_value_bytes = 8;
    shard_.limits().chunk_bytes = 4;
  }

  std::map<std::string, std::string> Chunks() {
    std::map<std::string, std::string> chunks;
    std::string end;
    SlotPrefix(shard::kSlots, &end);
    const auto it = shard_.engine().NewIterator("", end);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      if (static_cast<RecordKind>(it->key()[2]) == RecordKind::kElement) {
        chunks.emplace(it->key(), it->value());
      }
    }
    return chunks;
  }
  std::vector<std::string> ChunkValues() {
    std::vector<std::string> values;
    for (const auto& [key, value] : Chunks()) values.push_back(value);
    return values;
  }
};

TEST_F(StringChunksTest, TheSizeDecidesWhereAStringLies) {
  Play({{"SET k 12345678", kOk}});
  EXPECT_THAT(ChunkValues(), IsEmpty());
  Play({{"SET k 123456789", kOk}, {"GET k", "$9\r\n123456789\r\n"}});
  EXPECT_THAT(ChunkValues(), ElementsAre("1234", "5678", "9"));
  Play({{"SET k abcdefghijklm", kOk}, {"GETSET k ABCDEFGHI", "$13\r\nabcdefghijklm\r\n"}});
  EXPECT_THAT(ChunkValues(), ElementsAre("ABCD", "EFGH", "I"));
  Play({{"SET k 12345678", kOk}, {"GET k", "$8\r\n12345678\r\n"}});
  EXPECT_THAT(ChunkValues(), IsEmpty());
}

TEST_F(StringChunksTest, NothingIsLeftOfAKeyThatGoes) {
  const char* const ways[] = {
      "DEL k",          "GETDEL k", "EXPIRE k -1",    "SET k v EXAT 1",
      "RENAME k small", "FLUSHALL", "GETEX k EXAT 1", "DELEX k IFEQ 0123456789"};
  for (const char* way : ways) {
    Play({{"SET k 0123456789", kOk}});
    EXPECT_EQ(Chunks().size(), 3u);
    EXPECT_FALSE(shard_(way).starts_with("-")) << way;
    EXPECT_EQ(shard_("EXISTS k"), ":0\r\n") << way;
    shard_("DEL small");
    EXPECT_THAT(Chunks(), IsEmpty()) << way;
    shard_.CheckInvariants();
  }
}

TEST_F(StringChunksTest, ChunksExpireWithTheirKey) {
  Play({{"SET a 0123456789 PX 10", kOk}, {"SET b 0123456789 PX 10", kOk}});
  shard_.set_now_ms(shard_.now_ms() + 10);
  Play({{"SETNX a v", ":1\r\n"}});
  EXPECT_EQ(Chunks().size(), 3u);
  shard::Slot slot = 0;
  EXPECT_EQ(shard_.DeleteExpired(10, &slot).value(), 1u);
  EXPECT_THAT(Chunks(), IsEmpty());
  shard_.CheckInvariants();
}

// Also when one command writes several keys of one slot.
TEST_F(StringChunksTest, EachStringHasItsOwn) {
  Play({{"MSET {t}a 0123456789 {t}b abcdefghijk {t}c x", kOk},
        {"COPY {t}a {t}c REPLACE", ":1\r\n"},
        {"SETRANGE {t}a 4 ----", ":10\r\n"},
        {"MGET {t}a {t}b {t}c",
         "*3\r\n$10\r\n0123----89\r\n$11\r\nabcdefghijk\r\n$10\r\n0123456789\r\n"},
        {"RENAME {t}b {t}a", kOk},
        {"GET {t}a", "$11\r\nabcdefghijk\r\n"}});
  EXPECT_EQ(Chunks().size(), 6u);
}

TEST_F(StringChunksTest, KeysAreNotMistaken) {
  Play({{"MSET {t}a 0123456789 {t}b small", kOk},
        {"EXPIRE {t}a 100", ":1\r\n"},
        {"DBSIZE", ":2\r\n"},
        {"kdb.keyspace", "*2\r\n:2\r\n:1\r\n"},
        {"KEYS *", "*2\r\n$4\r\n{t}a\r\n$4\r\n{t}b\r\n"},
        {"SCAN 0 MATCH {t}a", "*2\r\n$1\r\n0\r\n*1\r\n$4\r\n{t}a\r\n"},
        {"kdb.scan '' '' 9 0 0",
         "*4\r\n$4\r\n{t}a\r\n$10\r\n0123456789\r\n$4\r\n{t}b\r\n$5\r\nsmall\r\n"},
        {"kdb.scan '' '' 9 1 1", "*2\r\n$4\r\n{t}b\r\n$4\r\n{t}a\r\n"}});
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(shard_("RANDOMKEY").starts_with("$4\r\n{t}"));
}

TEST_F(StringChunksTest, CommandsSeeTheBytesAsOfASmallString) {
  Play({{"SET k 0123456789abcdef", kOk},
        {"SET k v IFEQ 0123456789abcdeF", "$-1\r\n"},
        {"SET k 0123456789ABCDEF IFEQ 0123456789abcdef GET", "$16\r\n0123456789abcdef\r\n"},
        {"DELEX k IFNE 0123456789ABCDEF", ":0\r\n"},
        {"GETEX k EX 100", "$16\r\n0123456789ABCDEF\r\n"},
        {"TTL k", ":100\r\n"},
        {"PERSIST k", ":1\r\n"},
        {"TYPE k", "+string\r\n"},
        {"INCR k", "-ERR value is not an integer or out of range\r\n"},
        {"INCRBYFLOAT k 1", "-ERR value is not a valid float\r\n"},
        {"SET n 1000000000", kOk},
        {"OBJECT ENCODING n", "$3\r\nint\r\n"},
        {"INCR n", ":1000000001\r\n"},
        {"LCS k n", "$2\r\n01\r\n"},
        {"BITOP NOT m k", ":16\r\n"},
        {"BITOP XOR m m k", ":16\r\n"},
        {"BITCOUNT m", ":128\r\n"},
        {"BITCOUNT m 3 8", ":48\r\n"},
        {"BITPOS m 0", ":128\r\n"},
        {"SETBIT m 77 0", ":1\r\n"},
        {"BITPOS m 0 5", ":77\r\n"},
        {"GETBIT m 77", ":0\r\n"},
        {"BITFIELD m GET u8 72 SET u16 72 0 GET u24 64", "*3\r\n:251\r\n:64511\r\n:16711680\r\n"},
        {"BITFIELD m SET u8 152 7 GET u8 500", "*2\r\n:0\r\n:0\r\n"},
        {"STRLEN m", ":20\r\n"}});
  const std::string dump = shard_("DUMP k");
  const std::string payload = dump.substr(dump.find('\n') + 1, dump.size() - dump.find('\n') - 3);
  EXPECT_EQ(shard_.Run({"RESTORE", "copy", "0", payload}), kOk);
  EXPECT_EQ(shard_("GET copy"), shard_("GET k"));
  shard_.CheckInvariants();
}

// All ends and gaps, beside a plain string.
TEST_F(StringChunksTest, WritesAndReadsOfAPart) {
  const std::string letters = "abcdefghijklmnopqrstuvwxyz";
  for (size_t length = 0; length <= 17; ++length) {
    for (size_t offset = 0; offset <= 21; ++offset) {
      for (size_t count = 1; count <= 9; ++count) {
        std::string value = letters.substr(0, length);
        const std::string patch = "ABCDEFGHI";
        shard_.Run({"SET", "k", value});
        value.resize(std::max(length, offset + count), '\0');
        value.replace(offset, count, patch, 0, count);
        shard_.Run({"SETRANGE", "k", std::to_string(offset), patch.substr(0, count)});
        ASSERT_EQ(shard_("GET k"), Bulk(value)) << length << " " << offset << " " << count;
        const std::string part = value.substr(std::min(offset, value.size()), count);
        ASSERT_EQ(shard_.Run({"GETRANGE", "k", std::to_string(offset),
                              std::to_string(offset + count - 1)}),
                  Bulk(part));
      }
      shard_.CheckInvariants();
    }
  }
}

TEST_F(StringChunksTest, AppendGoesOnInTheLastChunk) {
  std::string value;
  for (int i = 0; i < 30; ++i) {
    const std::string tail(i % 6, static_cast<char>('a' + i % 26));
    value += tail;
    ASSERT_EQ(shard_.Run({"APPEND", "k", tail}), fmt::format(":{}\r\n", value.size()));
    ASSERT_EQ(shard_("GET k"), Bulk(value));
    shard_.CheckInvariants();
  }
}

TEST_F(StringChunksTest, MemoryUsageCountsThem) {
  Play({{"SET abc 0123456789", kOk}, {"EXPIRE abc 10", ":1\r\n"}});
  size_t bytes = 0;
  const auto it = shard_.engine().NewIterator("", "\xff");
  for (it->SeekToFirst(); it->Valid(); it->Next()) bytes += it->key().size() + it->value().size();
  EXPECT_EQ(shard_("MEMORY USAGE abc"), fmt::format(":{}\r\n", bytes));
}

TEST_F(StringChunksTest, AWatchNoticesAChangedPart) {
  Play({{"SET k 0123456789", kOk}});
  const std::string before = shard_("kdb.watch k");
  Play({{"GETBIT k 9", ":0\r\n"}});
  EXPECT_EQ(shard_("kdb.watch k"), before);
  for (const char* change : {"SETRANGE k 0 0", "APPEND k x", "SETBIT k 9 1", "EXPIRE k 10"}) {
    const std::string seen = shard_("kdb.watch k");
    shard_(change);
    EXPECT_NE(shard_("kdb.watch k"), seen) << change;
  }
}

// As the releases before, byte for byte; what they wrote moves when it is written again.
TEST_F(StringChunksTest, BelowTheirLevelThereAreNone) {
  shard_.set_level(1);
  Play({{"SET a 0123456789", kOk}, {"APPEND a x", ":11\r\n"}, {"COPY a b", ":1\r\n"}});
  Play({{"COPY a c", ":1\r\n"}, {"COPY a d", ":1\r\n"}});
  EXPECT_THAT(Chunks(), IsEmpty());
  EXPECT_EQ(shard_.rev(), 5u);
  shard_.set_level(2);
  Play({{"GET a", "$11\r\n0123456789x\r\n"},
        {"STRLEN a", ":11\r\n"},
        {"GETRANGE a 7 9", "$3\r\n789\r\n"},
        {"SETBIT d 0 0", ":0\r\n"}});
  EXPECT_THAT(Chunks(), IsEmpty());
  Play({{"EXPIRE a 100", ":1\r\n"}, {"GET a", "$11\r\n0123456789x\r\n"}});
  EXPECT_EQ(Chunks().size(), 3u);
  Play({{"SETRANGE b 1 -", ":11\r\n"}, {"GET b", "$11\r\n0-23456789x\r\n"}});
  EXPECT_EQ(Chunks().size(), 6u);
  Play({{"DEL c", ":1\r\n"}, {"SET d v", kOk}});
  EXPECT_EQ(Chunks().size(), 6u);
}

TEST_F(StringChunksTest, AMissingOrShortChunkIsDamage) {
  Play({{"SET k 0123456789", kOk}});
  const std::string second = std::next(Chunks().begin())->first;
  for (const char* bytes : {"", "456", "45678"}) {
    auto batch = shard_.engine().NewBatch();
    *bytes == '\0' ? batch->Delete(second) : batch->Put(second, bytes);
    ASSERT_TRUE(shard_.engine().Write(*batch).ok());
    EXPECT_THAT(shard_.Read({"GET", "k"}), ::testing::StartsWith("STATUS DATA_LOSS"));
    EXPECT_EQ(shard_.Read({"GETRANGE", "k", "0", "3"}), "$4\r\n0123\r\n");
    EXPECT_EQ(shard_.Read({"STRLEN", "k"}), ":10\r\n");
  }
}

// With the sizes of a server: a command reads and writes the part that it is about.
TEST_F(StringChunksTest, TheCostGoesByThePart) {
  struct Cost {
    const char* command;
    const char* reply;
    size_t max_read;
    size_t max_written;
  };
  constexpr size_t kHead = 100, kChunk = (16 << 10) + 200;
  const Cost costs[] = {
      {"STRLEN k", ":8000001\r\n", kHead, 0},
      {"TTL k", ":-1\r\n", kHead, 0},
      {"EXISTS k", ":1\r\n", kHead, 0},
      {"TYPE k", "+string\r\n", kHead, 0},
      {"MEMORY USAGE k", ":8007357\r\n", kHead, 0},
      {"OBJECT ENCODING k", "$3\r\nraw\r\n", kChunk, 0},
      {"EXPIRE k 100", ":1\r\n", kHead, kHead},
      {"PERSIST k", ":1\r\n", kHead, kHead},
      {"SET k v NX", "$-1\r\n", kHead, 0},
      {"SET k v IFEQ w", "$-1\r\n", kHead, 0},
      {"RENAMENX k other", ":0\r\n", 2 * kHead, 0},
      {"GETRANGE k -1 -1", "$1\r\nx\r\n", kChunk, 0},
      {"GETBIT k 64000001", ":1\r\n", kChunk, 0},
      {"SETBIT k 100 1", ":0\r\n", 2 * kChunk, kChunk},
      {"BITFIELD k INCRBY u8 800 5", "*1\r\n:5\r\n", 2 * kChunk, kChunk},
      {"BITPOS k 1", ":100\r\n", 5 * kChunk, 0},
      {"APPEND k 01234567890123456789", ":8000021\r\n", kChunk, kChunk},
      {"SETRANGE k 5000000 z", ":8000021\r\n", kChunk, kChunk},
      {"DEL k", ":1\r\n", kHead, 20'000},
  };
  shard_.limits() = {};
  Play({{"SETRANGE k 8000000 x", ":8000001\r\n"}, {"SET other v", kOk}});
  for (const Cost& cost : costs) {
    const uint64_t before = shard_.bytes_read();
    EXPECT_EQ(shard_(cost.command), cost.reply) << cost.command;
    EXPECT_LE(shard_.bytes_read() - before, cost.max_read) << cost.command;
    EXPECT_LE(shard_.bytes_written(), cost.max_written) << cost.command;
  }
}

}  // namespace
}  // namespace kdb::exec

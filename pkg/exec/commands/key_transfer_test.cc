// RENAME, COPY, DUMP, RESTORE, DELEX, OBJECT and their like, by table.
#include <gtest/gtest.h>

#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/transcript_test.h"
#include "pkg/redis/dump_payload.h"

namespace kdb::exec {
namespace {

class KeyTransferTest : public TranscriptTest {};

TEST_F(KeyTransferTest, TheExpiryGoesWithTheValue) {
  Play({{"SET a 1 EX 100", kOk},
        {"SET b 2 EX 50", kOk},
        {"RENAME a b", kOk},
        {"EXISTS a", ":0\r\n"},
        {"TTL b", ":100\r\n"},
        {"COPY b c", ":1\r\n"},
        {"TTL c", ":100\r\n"},
        {"SET d 3", kOk},
        {"COPY d c REPLACE", ":1\r\n"},
        {"TTL c", ":-1\r\n"},
        {"RENAMENX d c", ":0\r\n"},
        {"RENAMENX d e", ":1\r\n"},
        {"DBSIZE", ":3\r\n"}});
}

TEST_F(KeyTransferTest, AnExpiredKeyIsNeitherSourceNorTarget) {
  Play({{"SET a 1 PX 10", kOk}, {"SET b 2 PX 10", kOk}, {"SET c 3", kOk}});
  shard_.set_now_ms(shard_.now_ms() + 10);
  Play({{"RENAME a x", "-ERR no such key\r\n"},
        {"COPY a x", ":0\r\n"},
        {"RENAMENX c b", ":1\r\n"},
        {"TTL b", ":-1\r\n"},
        {"DBSIZE", ":1\r\n"}});
}

TEST_F(KeyTransferTest, ThereIsOneDatabaseBelowTheLevelOfCollections) {
  shard_.set_level(kCollectionLevel - 1);
  constexpr char kSame[] = "-ERR source and destination objects are the same\r\n";
  constexpr char kNoDatabase[] = "-ERR DB index is out of range\r\n";
  Play({{"SET a 1", kOk},
        {"MOVE a 0", kSame},
        {"MOVE a 1", kNoDatabase},
        {"COPY a b DB 1", kNoDatabase},
        {"COPY a b DB 0", ":1\r\n"},
        {"COPY a a", kSame}});
}

TEST_F(KeyTransferTest, WhatWasDumpedIsRestoredWithoutItsExpiry) {
  ASSERT_EQ(shard_("SET a hello EX 100"), kOk);
  const std::string payload = redis::EncodeDump("hello");
  EXPECT_EQ(shard_("DUMP a"), "$" + std::to_string(payload.size()) + "\r\n" + payload + "\r\n");
  EXPECT_EQ(shard_("DUMP none"), kNull);
  EXPECT_EQ(shard_.Run({"RESTORE", "a", "0", payload}),
            "-BUSYKEY Target key name already exists.\r\n");
  EXPECT_EQ(shard_.Run({"RESTORE", "a", "0", payload, "REPLACE"}), kOk);
  Play({{"GET a", "$5\r\nhello\r\n"}, {"TTL a", ":-1\r\n"}});
}

TEST_F(KeyTransferTest, RestoreGivesTheExpiry) {
  const std::string payload = redis::EncodeDump("5");
  EXPECT_EQ(shard_.Run({"RESTORE", "a", "1500", payload}), kOk);
  const std::string at = std::to_string(shard_.now_ms() + 700);
  EXPECT_EQ(shard_.Run({"RESTORE", "b", at, payload, "ABSTTL"}), kOk);
  Play({{"PTTL a", ":1500\r\n"}, {"PTTL b", ":700\r\n"}});
  EXPECT_EQ(shard_.Run({"RESTORE", "b", "1", payload, "ABSTTL", "REPLACE"}), kOk);
  Play({{"EXISTS b", ":0\r\n"}});
  // Redis deletes the key.
  EXPECT_EQ(shard_.Run({"RESTORE", "a", "9223372036854775807", payload, "REPLACE"}),
            "-ERR invalid expire time in 'restore' command\r\n");
  Play({{"PTTL a", ":1500\r\n"}});
}

// Redis 8.4's documentation and tests.
TEST_F(KeyTransferTest, DelExDeletesIfTheValueIsAsTold) {
  Play({{"MSET a 1 b 2 c 3", kOk},
        {"DELEX a IFEQ 2", ":0\r\n"},
        {"DELEX a IFEQ 1", ":1\r\n"},
        {"DELEX a IFEQ 1", ":0\r\n"},
        {"DELEX a IFNE 1", ":0\r\n"},
        {"DELEX a EQ 1", ":0\r\n"},
        {"DELEX a IFEQ", "-ERR wrong number of arguments for 'delex' command\r\n"},
        {"DELEX b ifne 2", ":0\r\n"},
        {"DELEX b ifne 3", ":1\r\n"},
        {"DELEX c IFEQ", "-ERR wrong number of arguments for 'delex' command\r\n"},
        {"DELEX c IFEQ 3 4", "-ERR wrong number of arguments for 'delex' command\r\n"},
        {"DELEX c EQ 3", "-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE\r\n"},
        {"DELEX c", ":1\r\n"}});
}

TEST_F(KeyTransferTest, SetComparesFirst) {
  Play({{"SET a 1 IFEQ 0", kNull},
        {"EXISTS a", ":0\r\n"},
        {"SET a 1 IFNE 0", kOk},
        {"SET a 2 IFEQ 0", kNull},
        {"SET a 2 IFEQ 1 EX 100", kOk},
        {"TTL a", ":100\r\n"},
        {"SET a 3 IFNE 2", kNull},
        {"SET a 3 IFEQ 9 GET", "$1\r\n2\r\n"},
        {"SET a 3 GET IFNE 9", "$1\r\n2\r\n"},
        {"GET a", "$1\r\n3\r\n"},
        {"SET b 3 IFEQ 9 GET", kNull},
        {"EXISTS b", ":0\r\n"}});
}

TEST_F(KeyTransferTest, ObjectsAreDescribedAsRedisWould) {
  shard_.Run({"SET", "long", std::string(45, 'x')});
  Play({{"MSET a 1 b 10000 c text", kOk},
        {"OBJECT ENCODING a", "$3\r\nint\r\n"},
        {"OBJECT ENCODING c", "$6\r\nembstr\r\n"},
        {"OBJECT ENCODING long", "$3\r\nraw\r\n"},
        {"OBJECT REFCOUNT a", ":2147483647\r\n"},
        {"OBJECT REFCOUNT b", ":1\r\n"},
        {"OBJECT IDLETIME a", ":0\r\n"},
        {"OBJECT IDLETIME none", kNull}});
}

TEST_F(KeyTransferTest, MemoryUsageCountsEveryRecord) {
  Play({{"SET abc 12345", kOk}});
  size_t bytes = 0;
  const auto it = shard_.engine().NewIterator("", "\xff");
  for (it->SeekToFirst(); it->Valid(); it->Next()) bytes += it->key().size() + it->value().size();
  EXPECT_EQ(shard_("MEMORY USAGE abc"), ":" + std::to_string(bytes) + "\r\n");
  Play({{"EXPIRE abc 100", ":1\r\n"}});
  // The head has the time too.
  const size_t with_expiry = bytes + 8 + kExpiryPrefixBytes + 3;
  EXPECT_EQ(shard_("MEMORY USAGE abc"), ":" + std::to_string(with_expiry) + "\r\n");
}

TEST_F(KeyTransferTest, LcsHasRedissLimit) {
  shard_.limits().max_value_bytes = 6 * 5 * 4;
  Play({{"MSET a xaybz b abz c abzab", kOk},
        {"LCS a b", "$3\r\nabz\r\n"},
        {"LCS a b LEN", ":3\r\n"},
        {"LCS a c",
         "-ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len\r\n"}});
}

// As the releases before: an upgrade that is under way must not change what they do.
TEST_F(KeyTransferTest, BelowLevelOneNothingOfThisExists) {
  shard_.set_level(0);
  Play({{"SET a 1", kOk},
        {"SET a 2 IFEQ 1", "-ERR syntax error\r\n"},
        {"SET a 2 IFEQ", "-ERR syntax error\r\n"},
        {"GET a", "$1\r\n1\r\n"},
        {"RENAME a b", "-ERR unknown command 'RENAME', with args beginning with: 'a' 'b' \r\n"},
        {"OBJECT ENCODING a",
         "-ERR unknown command 'OBJECT', with args beginning with: 'ENCODING' 'a' \r\n"}});
  EXPECT_EQ(shard_.rev(), 1u);
}

}  // namespace
}  // namespace kdb::exec

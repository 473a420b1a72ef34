// Files that another release's RocksDB reads or wrote.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/rocks/manifest_records_test.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

// The last bytes of a table: the type of its checksums (1 byte), two handles (40), the version (4),
// a magic number (8).
constexpr size_t kFooter = 53, kVersionFromEnd = 12;

class FormatTest : public ::testing::Test {
 protected:
  void SetUp() override {
    auto engine = OpenRocksEngine(fs_, "/db", Options()).value();
    auto batch = engine->NewBatch();
    batch->Put("small", "v");
    batch->Put("large", std::string(40'000, 'v'));
    ASSERT_TRUE(engine->Write(*batch).ok() && engine->Flush().ok());
  }
  // The only file whose name has `part`.
  std::string Find(std::string_view part) {
    std::string found;
    const std::vector<std::string> names = fs_.List("/db").value();
    for (const std::string& name : names) {
      if (name.find(part) == std::string::npos) continue;
      EXPECT_EQ(found, "");
      found = "/db/" + name;
    }
    return found;
  }
  void WriteVersion(const std::string& path, size_t at, uint32_t version) {
    std::string bytes = ReadFile(fs_, path).value();
    StoreLittle(bytes.data() + at, version);
    ASSERT_TRUE(WriteFileDurably(fs_, path, bytes).ok());
  }
  // What opening it and reading all of it says.
  absl::Status Read() {
    auto engine = OpenRocksEngine(fs_, "/db", Options());
    if (!engine.ok()) return engine.status();
    auto it = (*engine)->NewIterator({}, {});
    it->SeekToFirst();
    while (it->Valid()) it->Next();
    return it->status();
  }
  void ExpectNewerRelease(const std::string& says) {
    const absl::Status status = Read();
    EXPECT_TRUE(absl::IsUnimplemented(status)) << status;
    EXPECT_FALSE(IsDamage(status));
    EXPECT_THAT(status.ToString(), AllOf(HasSubstr(says), HasSubstr("written by a newer release")));
  }

  MemoryFileSystem fs_;
};

// RocksDB 7.8, Debian 12's, reads this and nothing newer.
TEST_F(FormatTest, TablesAreOfVersion5WhateverRocksDBIsInstalled) {
  const std::string table = ReadFile(fs_, Find(".sst")).value();
  ASSERT_GT(table.size(), kFooter);
  EXPECT_EQ(LoadLittle<uint32_t>(table.data() + table.size() - kVersionFromEnd), 5u);
  EXPECT_EQ(table[table.size() - kFooter], 4) << "not XXH3";
}

TEST_F(FormatTest, ATableOfANewerVersionIsNotDamage) {
  const std::string path = Find(".sst");
  WriteVersion(path, fs_.FileSize(path).value() - kVersionFromEnd, 99);
  ExpectNewerRelease("format_version: 99");
}

TEST_F(FormatTest, ABlobFileOfANewerVersionIsNotDamage) {
  WriteVersion(Find(".blob"), 4, 2);
  ExpectNewerRelease("header version");
}

TEST_F(FormatTest, AManifestOfANewerVersionIsNotDamage) {
  const std::string path = Find("MANIFEST");
  std::string manifest = ReadFile(fs_, path).value();
  AddManifestRecord(manifest, "\x63");  // a tag that may not be passed over
  ASSERT_TRUE(WriteFileDurably(fs_, path, manifest).ok());
  ExpectNewerRelease("unknown tag");
}

// RocksDB 9.10 can begin a table at a key of the type 26, which 7.8 does not know.
TEST_F(FormatTest, AKeyTypeOfANewerRocksDBIsNotDamage) {
  std::string record = "\x67\x01\x09\x7f";  // a new table, its level, number and size
  record += "\x09k";                        // its first key
  AppendLittle<uint64_t>(record, 0x17e);    // the sequence number 1, and the type 126
  const std::string path = Find("MANIFEST");
  std::string manifest = ReadFile(fs_, path).value();
  AddManifestRecord(manifest, record);
  ASSERT_TRUE(WriteFileDurably(fs_, path, manifest).ok());
  const absl::Status status = Read();
  EXPECT_TRUE(absl::IsUnimplemented(status)) << status;
  EXPECT_THAT(status.ToString(), AllOf(HasSubstr("a newer RocksDB wrote"), HasSubstr("Debian 13")));
}

}  // namespace
}  // namespace kdb::rocks

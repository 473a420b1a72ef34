// Bits that flip in the engine's files: a read is right or says that it met damage, whatever file
// it was and whenever it flipped.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <map>
#include <memory>
#include <thread>
#include <vector>

#include "pkg/base/damage.h"
#include "pkg/env/errno_status.h"
#include "pkg/rocks/damaged_engine.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/storage/table_damage.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

using ::testing::HasSubstr;

constexpr char kDir[] = "/db";

using Contents = std::map<std::string, std::string>;

// What a replica made of the files.
enum class Seen { kRight, kRefused, kMet, kOlder };

// A version that changed looks like that of a newer release.
bool IsMet(const absl::Status& status) {
  return absl::IsDataLoss(status) || absl::IsUnimplemented(status);
}

class RocksDamageTest : public ::testing::Test {
 protected:
  // Flushed twice, so that there are two tables, and blobs, and a manifest with some history.
  void SetUp() override {
    auto engine = *Open(fs_);
    flushed_.push_back(all_);
    for (int round = 0; round < 2; ++round) {
      auto batch = engine->NewBatch();
      for (int i = 0; i < 20; ++i) Add(*batch, fmt::format("key{:02}", i * 2 + round), 40);
      Add(*batch, fmt::format("large{}", round), 40'000);
      ASSERT_TRUE(engine->Write(*batch).ok());
      ASSERT_TRUE(engine->Flush().ok());
      flushed_.push_back(all_);
    }
    engine.reset();
    fs_.Crash();
    KeepFiles();
  }

  std::string FirstTable() {
    const std::vector<std::string> names = *fs_.disk().List(kDir);
    auto table = std::find_if(names.begin(), names.end(),
                              [](const std::string& name) { return name.ends_with(".sst"); });
    return table == names.end() ? "" : fmt::format("{}/{}", kDir, *table);
  }
  void KeepFiles() {
    files_.clear();
    const std::vector<std::string> names = *fs_.disk().List(kDir);
    for (const std::string& name : names) {
      files_[name] = *ReadFile(fs_.disk(), fmt::format("{}/{}", kDir, name));
    }
  }

  void Add(storage::WriteBatch& batch, const std::string& key, size_t bytes) {
    std::string value(bytes, 0);
    for (char& c : value) c = static_cast<char>(random_.Next());
    batch.Put(key, value);
    all_[key] = value;
  }

  static absl::StatusOr<std::unique_ptr<storage::Engine>> Open(FileSystem& fs) {
    Options options;
    options.block_cache_bytes = 1 << 20;
    options.memtable_bytes = 1 << 20;
    return OpenRocksEngine(fs, kDir, options);
  }

  // A scan and Gets; nothing wrong may be among what they return. An older state is the log's
  // business: a replica replays what is missing, or refuses to start when the log was cut.
  Seen ReadAll(const storage::Engine& engine) {
    Contents scanned;
    auto it = engine.NewIterator({}, {});
    for (it->SeekToFirst(); it->Valid(); it->Next()) scanned.emplace(it->key(), it->value());
    absl::Status status = it->status();
    if (status.ok() && scanned != all_) {
      EXPECT_TRUE(std::count(flushed_.begin(), flushed_.end(), scanned)) << "a scan is wrong";
      return Seen::kOlder;
    }
    for (const auto& [key, value] : scanned) EXPECT_EQ(all_[key], value) << key;
    for (const auto& [key, value] : all_) {
      std::string found;
      auto there = engine.Get(key, &found);
      EXPECT_TRUE(!there.ok() || (*there && found == value)) << key << " is wrong";
      status.Update(there.status());
    }
    if (status.ok()) return Seen::kRight;
    EXPECT_TRUE(IsMet(status)) << status;
    return Seen::kMet;
  }

  Seen OpenAndReadAll(const Contents& files) {
    MemoryFileSystem fs;
    EXPECT_TRUE(fs.disk().CreateDir(kDir).ok());
    for (const auto& [name, bytes] : files) {
      auto file = *fs.disk().Open(fmt::format("{}/{}", kDir, name), OpenMode::kCreateNew);
      EXPECT_TRUE(file->WriteAt(0, bytes).ok());
    }
    auto engine = Open(fs);
    if (engine.ok()) return ReadAll(**engine);
    EXPECT_TRUE(IsMet(engine.status())) << engine.status();
    if (absl::IsUnimplemented(engine.status())) return Seen::kRefused;
    // What to do about damage the quarantine adds.
    const bool advised = engine.status().ToString().find("kdbctl member") != std::string::npos;
    EXPECT_NE(advised, IsDamage(engine.status())) << engine.status();
    return Seen::kRefused;
  }

  // Flips a bit in every `stride`-th byte of the files that end with `suffix`, one at a time.
  std::map<Seen, int> Sweep(const std::string& suffix, uint64_t stride) {
    std::map<Seen, int> seen;
    for (const auto& [name, bytes] : files_) {
      if (name.find(suffix) == std::string::npos) continue;
      for (uint64_t at = random_.Uniform(stride); at < bytes.size(); at += stride) {
        SCOPED_TRACE(fmt::format("{} flipped at byte {} of {}", name, at, bytes.size()));
        Contents files = files_;
        files[name][at] = static_cast<char>(files[name][at] ^ (1 << random_.Uniform(8)));
        ++seen[OpenAndReadAll(files)];
        if (HasFailure()) return seen;
      }
    }
    return seen;
  }

  Random random_{11};
  MemoryFileSystem fs_;
  Contents all_;
  std::vector<Contents> flushed_;  // the states that were durable, in order
  Contents files_;
};

TEST_F(RocksDamageTest, Undamaged) { EXPECT_EQ(OpenAndReadAll(files_), Seen::kRight); }

TEST_F(RocksDamageTest, InATable) {
  auto seen = Sweep(".sst", 23);
  EXPECT_GT(seen[Seen::kMet], 20);
  EXPECT_EQ(seen[Seen::kOlder], 0);
}

TEST_F(RocksDamageTest, InABlobFile) {
  auto seen = Sweep(".blob", 997);
  EXPECT_GT(seen[Seen::kMet], 50);
  EXPECT_EQ(seen[Seen::kOlder], 0);
}

TEST_F(RocksDamageTest, InTheManifest) {
  auto seen = Sweep("MANIFEST", 5);
  EXPECT_GT(seen[Seen::kRefused], 10);
}

TEST_F(RocksDamageTest, InCurrent) {
  auto seen = Sweep("CURRENT", 1);
  EXPECT_GT(seen[Seen::kRefused], 10);
}

// Its tables lie side by side in a level, where a scan goes from one to the next.
class RocksDamageInALevelTest : public RocksDamageTest {
 protected:
  void SetUp() override {
    rocksdb::Options options = RocksOptions({.block_cache_bytes = 1 << 20});
    options.target_file_size_base = 32 << 10;
    options.level0_file_num_compaction_trigger = 2;
    auto engine = *OpenRocksEngine(
        fs_, kDir, rocksdb::NewCompositeEnv(std::make_shared<EnvAdapter>(fs_)), options);
    std::string first_table;
    for (int round = 0; round < 2; ++round) {
      auto batch = engine->NewBatch();
      for (int i = 0; i < 500; ++i) Add(*batch, fmt::format("key{:03}", i), 400);
      ASSERT_TRUE(engine->Write(*batch).ok());
      ASSERT_TRUE(engine->Flush().ok());
      if (round == 0) first_table = FirstTable();
    }
    flushed_ = {{}, all_};
    // Closing the engine would end the compaction, which removes what it merged at its end.
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (fs_.Exists(first_table).value_or(true)) {
      ASSERT_LT(std::chrono::steady_clock::now(), deadline) << "no compaction";
      std::this_thread::yield();
    }
    engine.reset();
    fs_.Crash();
    KeepFiles();
  }
};

TEST_F(RocksDamageInALevelTest, IsMetByScans) {
  ASSERT_GT(std::count_if(files_.begin(), files_.end(),
                          [](const auto& file) { return file.first.ends_with(".sst"); }),
            4);
  auto seen = Sweep(".sst", 5003);
  EXPECT_GT(seen[Seen::kMet], 5);
  EXPECT_EQ(seen[Seen::kOlder], 0);
}

// While it runs: what the cache does not hold comes from the disk.
TEST_F(RocksDamageTest, OfWhatIsReadWhileItRuns) {
  int met = 0;
  for (uint64_t skip = 0; skip < 40; ++skip) {
    SCOPED_TRACE(skip);
    auto engine = Open(fs_);
    ASSERT_TRUE(engine.ok()) << engine.status();
    fs_.faults().FlipReads(".sst", skip, skip);
    fs_.faults().FlipReads(".blob", skip / 8, skip);
    met += ReadAll(**engine) == Seen::kMet;
    fs_.faults().Clear();
  }
  EXPECT_GT(met, 5);
}

TEST_F(RocksDamageTest, IsMarkedAsDamageUnlikeAnInputOutputError) {
  auto engine = *Open(fs_);
  std::string value;
  fs_.faults().Fail(FsOp::kRead, ".blob", 0, absl::DataLossError("EIO"));
  absl::Status eio = engine->Get("large0", &value).status();
  EXPECT_TRUE(absl::IsDataLoss(eio)) << eio;
  EXPECT_FALSE(IsDamage(eio)) << eio;
  fs_.faults().FlipReads(".blob", 0, 1);
  absl::Status flipped = engine->Get("large1", &value).status();
  EXPECT_TRUE(IsDamage(flipped)) << flipped;
}

// A process without descriptors left has a whole disk.
TEST_F(RocksDamageTest, IsNotWhatAFailureOfAnotherKindLooksLike) {
  fs_.faults().Fail(FsOp::kOpen, ".sst", 0, ErrnoStatus(EMFILE, "open", "a.sst"));
  auto engine = Open(fs_);
  EXPECT_TRUE(absl::IsUnavailable(engine.status())) << engine.status();
  EXPECT_THAT(engine.status().ToString(), HasSubstr("open a.sst: Too many open files"));
  EXPECT_TRUE(Open(fs_).ok());
}

// Nobody reads what a compaction finds: the next write says it.
TEST_F(RocksDamageTest, MetByACompactionEndsTheWrites) {
  for (const auto& [name, bytes] : files_) {
    if (!name.ends_with(".sst")) continue;
    ASSERT_TRUE(FlipBit(fs_, fmt::format("{}/{}", kDir, name), 8 * 100).ok());
  }
  auto engine = *Open(fs_);
  absl::Status status;
  for (int i = 0; i < 50 && status.ok(); ++i) {
    auto batch = engine->NewBatch();
    batch->Put(fmt::format("key{:02}", i % 40), "new");
    status = engine->Write(*batch);
    if (status.ok()) status = engine->Flush();
  }
  EXPECT_TRUE(IsDamage(status)) << status;
}

TEST_F(RocksDamageTest, ADamagedEngineFailsOnlyTheReadsThatNeedTheTable) {
  const std::string table = FirstTable();
  const uint64_t size = *fs_.disk().FileSize(table);
  // The first is in a block of records, and the second in the footer.
  for (const uint64_t offset : {uint64_t{100}, size - 1}) {
    ASSERT_TRUE((*fs_.disk().Open(table, OpenMode::kReadWrite))->WriteAt(offset, "?").ok());
    const auto engine = OpenDamagedEngine(fs_, kDir, {}).value();
    std::string value;
    EXPECT_TRUE(storage::IsTableDamage(engine->Get("key00", &value).status()));
    EXPECT_TRUE(engine->Get("key01", &value).value());
    const auto scan = engine->NewIterator("key", "kez");
    scan->SeekToFirst();
    EXPECT_FALSE(scan->Valid() || scan->status().ok());
    // So many tables would start a compaction, which would meet the damage.
    for (int i = 0; i < 30; ++i) {
      const auto batch = engine->NewBatch();
      batch->Put("key02", "new");
      batch->DeleteRange("a", "b");
      ASSERT_TRUE(engine->Write(*batch).ok() && engine->Flush().ok());
    }
  }
}

}  // namespace
}  // namespace kdb::rocks

#include "pkg/rocks/rocks_engine.h"

#include <fmt/format.h>
#include <pthread.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <map>
#include <set>
#include <thread>

#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/testing/disk/fault_file_system.h"
#include "pkg/testing/engine/engine_contract_test.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::rocks {
namespace {

using storage::EngineUnderTest;

Options SmallOptions() {
  Options options;
  options.block_cache_bytes = 4 << 20;
  options.memtable_bytes = 4 << 20;
  return options;
}

class RocksUnderTest final : public EngineUnderTest {
 public:
  RocksUnderTest() { Open(); }
  storage::Engine& engine() override { return *engine_; }
  // Destroying the engine does not flush: all that was not flushed is lost.
  void Crash(Random&) override { Open(); }

 private:
  void Open() {
    engine_.reset();
    auto engine = OpenRocksEngine(*fs_, dir_ / "db", SmallOptions());
    ASSERT_TRUE(engine.ok()) << engine.status();
    engine_ = *std::move(engine);
  }

  testing::TemporaryDirectory dir_;
  std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  std::unique_ptr<storage::Engine> engine_;
};

}  // namespace
}  // namespace kdb::rocks

namespace kdb::storage {
INSTANTIATE_TEST_SUITE_P(Rocks, EngineContract, ::testing::Values([] {
                           return std::make_unique<rocks::RocksUnderTest>();
                         }));
}  // namespace kdb::storage

namespace kdb::rocks {
namespace {

class RocksEngineTest : public ::testing::Test {
 protected:
  std::unique_ptr<storage::Engine> Open(const std::string& name = "db") {
    auto engine = OpenRocksEngine(*fs_, dir_ / name, SmallOptions());
    EXPECT_TRUE(engine.ok()) << engine.status();
    return engine.ok() ? *std::move(engine) : nullptr;
  }
  absl::Status Put(storage::Engine& engine, std::string_view key, std::string_view value) {
    auto batch = engine.NewBatch();
    batch->Put(key, value);
    return engine.Write(*batch);
  }
  std::string Get(storage::Engine& engine, std::string_view key) {
    std::string value;
    auto found = engine.Get(key, &value);
    EXPECT_TRUE(found.ok()) << found.status();
    return found.ok() && *found ? value : "(none)";
  }

  testing::TemporaryDirectory dir_;
  std::unique_ptr<FileSystem> posix_ = NewPosixFileSystem();
  FaultPlan plan_;
  std::unique_ptr<FileSystem> fs_ = NewFaultFileSystem(*posix_, plan_);
};

class RocksCopyTest : public RocksEngineTest {
 protected:
  // Several files, a blob among them.
  RocksCopyTest() {
    engine_ = Open();
    for (int i = 0; i < 100; ++i) {
      EXPECT_TRUE(Put(*engine_, "key" + std::to_string(i), std::string(1000, 'v')).ok());
    }
    EXPECT_TRUE(Put(*engine_, "large", std::string(100 << 10, 'l')).ok());
    EXPECT_TRUE(engine_->Checkpoint(dir_ / "copy").ok());
  }

  static absl::Status Verify(storage::Copy& copy) {
    for (;;) {
      const absl::StatusOr<bool> last = copy.VerifyNext();
      if (!last.ok() || *last) return last.status();
    }
  }

  std::unique_ptr<storage::Engine> engine_;
};

TEST_F(RocksCopyTest, IsReadWithoutAChange) {
  const auto before = *fs_->List(dir_ / "copy");
  EXPECT_TRUE(Put(*engine_, "key1", "newer").ok());
  {
    auto copy = engine_->OpenCopy(dir_ / "copy");
    ASSERT_TRUE(copy.ok()) << copy.status();
    std::string value;
    EXPECT_TRUE(*(*copy)->Get("key1", &value));
    EXPECT_EQ(value.size(), 1000u);
    EXPECT_EQ(Verify(**copy), absl::OkStatus());
  }
  EXPECT_EQ(*fs_->List(dir_ / "copy"), before);
}

TEST_F(RocksCopyTest, AFlippedBitInAnyFileIsNoticed) {
  const std::vector<std::string> names = *fs_->List(dir_ / "copy");
  for (const std::string& name : names) {
    if (name.ends_with(".sst") || name.ends_with(".blob") || name.starts_with("MANIFEST")) {
      const std::string path = dir_ / ("copy/" + name);
      std::string content = *ReadFile(*fs_, path);
      content[content.size() / 2] ^= 1;
      // Not in place: the engine has hard links to the same bytes.
      ASSERT_TRUE(fs_->Remove(path).ok());
      ASSERT_TRUE(WriteFileDurably(*fs_, path, content).ok());
      auto copy = engine_->OpenCopy(dir_ / "copy");
      EXPECT_TRUE(absl::IsDataLoss(copy.ok() ? Verify(**copy) : copy.status())) << name;
      content[content.size() / 2] ^= 1;
      ASSERT_TRUE(WriteFileDurably(*fs_, path, content).ok());
    }
  }
  EXPECT_EQ(Verify(**engine_->OpenCopy(dir_ / "copy")), absl::OkStatus());
}

TEST_F(RocksCopyTest, IsVerifiedAFileAtATime) {
  auto copy = *engine_->OpenCopy(dir_ / "copy");
  int opened = 0;
  plan_.SetHook([&](FsOp op, const std::string& path) {
    const bool of_copy = path.find("/copy/") != std::string::npos;
    opened += op == FsOp::kOpen && of_copy && (path.ends_with(".sst") || path.ends_with(".blob"));
    return absl::OkStatus();
  });
  for (bool last = false; !last;) {
    const int before = opened;
    last = *copy->VerifyNext();
    EXPECT_LE(opened, before + 1);
  }
  EXPECT_GE(opened, 2);
  plan_.SetHook(nullptr);
}

TEST_F(RocksEngineTest, ACheckpointIsTheStateOfItsMoment) {
  auto engine = Open();
  ASSERT_TRUE(Put(*engine, "a", "1").ok());
  ASSERT_TRUE(engine->Checkpoint(dir_ / "copy").ok());
  size_t linked = 0;
  for (const auto& file : std::filesystem::directory_iterator(dir_ / "copy"))
    if (file.path().extension() == ".sst" && file.hard_link_count() == 2) ++linked;
  EXPECT_GE(linked, 1) << "the files are copied, not linked";
  ASSERT_TRUE(Put(*engine, "a", "2").ok());
  auto copy = Open("copy");
  EXPECT_EQ(Get(*copy, "a"), "1");
  EXPECT_EQ(Get(*engine, "a"), "2");
  EXPECT_FALSE(engine->Checkpoint(dir_ / "copy").ok());
}

TEST_F(RocksEngineTest, LargeValuesLieApartAndMakeRoomWhenReplaced) {
  Random random(1);
  auto value = [&random] {
    std::string bytes(1 << 20, 0);
    for (char& c : bytes) c = static_cast<char>(random.Next());
    return bytes;
  };
  std::map<std::string, uint64_t> bytes;  // by kind of file
  auto measure = [&] {
    bytes.clear();
    auto names = posix_->List(dir_ / "db");
    ASSERT_TRUE(names.ok()) << names.status();
    for (const std::string& name : *names) {
      auto size = posix_->FileSize(dir_ / ("db/" + name));
      if (size.ok()) bytes[name.substr(std::min(name.size(), name.find('.')))] += *size;
    }
  };
  auto engine = Open();
  std::string newest;
  for (int round = 0; round < 40; ++round) {
    newest = value();
    ASSERT_TRUE(Put(*engine, "large" + std::to_string(round % 2), newest).ok());
    ASSERT_TRUE(Put(*engine, "stays" + std::to_string(round), newest.substr(0, 50'000)).ok());
    ASSERT_TRUE(engine->Flush().ok());
    if (round == 0) {
      measure();
      EXPECT_LT(bytes[".sst"], 10'000u);
      EXPECT_GT(bytes[".blob"], 1'000'000u);
    }
  }
  EXPECT_EQ(Get(*engine, "large1"), newest);
  EXPECT_GT(engine->ApproximateBytes(), 2'000'000u);
  auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  do {
    measure();
  } while (bytes[".blob"] > 20'000'000u && std::chrono::steady_clock::now() < deadline);
  EXPECT_LT(bytes[".blob"], 20'000'000u);
}

// Compactions of small records must not move them.
TEST_F(RocksEngineTest, LargeValuesStayWhereTheyAreWhileNoneIsReplaced) {
  auto engine = Open();
  auto files = [&](std::string_view kind) {
    std::set<std::string> found;
    for (const std::string& name : posix_->List(dir_ / "db").value_or(std::vector<std::string>())) {
      if (name.ends_with(kind)) found.insert(name);
    }
    return found;
  };
  for (int i = 0; i < 8; ++i) {
    ASSERT_TRUE(Put(*engine, "large" + std::to_string(i), std::string(1 << 20, 'x')).ok());
    ASSERT_TRUE(engine->Flush().ok());
  }
  const std::set<std::string> large = files(".blob");
  EXPECT_EQ(large.size(), 8u);
  const std::set<std::string> tables = files(".sst");
  for (int i = 0; i < 20; ++i) {
    // Before and behind them, so that they are met.
    ASSERT_TRUE(Put(*engine, "a", std::to_string(i)).ok());
    ASSERT_TRUE(Put(*engine, "z", std::to_string(i)).ok());
    ASSERT_TRUE(engine->Flush().ok());
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  auto all_rewritten = [&] {
    return std::ranges::none_of(files(".sst"),
                                [&](const auto& name) { return tables.contains(name); });
  };
  while (!all_rewritten() && std::chrono::steady_clock::now() < deadline) {
  }
  EXPECT_TRUE(all_rewritten());
  EXPECT_EQ(files(".blob"), large);
}

class RocksMemorySnapshotTest : public RocksEngineTest {
 protected:
  RocksMemorySnapshotTest() {
    plan_.SetHook([this](FsOp op, const std::string&) {
      reads_ += op == FsOp::kRead || op == FsOp::kOpen ? 1 : 0;
      return absl::OkStatus();
    });
  }
  // Without compactions; as those of lower levels, new tables have nothing but the top of their
  // index pinned.
  std::unique_ptr<storage::Engine> OpenCold(size_t block_cache_bytes = 4 << 20) {
    Options small = SmallOptions();
    small.block_cache_bytes = block_cache_bytes;
    rocksdb::Options options = RocksOptions(small);
    options.disable_auto_compactions = true;
    options.max_open_files = 20;
    auto& tables = *options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    tables.pin_l0_filter_and_index_blocks_in_cache = false;
    auto env = rocksdb::NewCompositeEnv(std::make_shared<EnvAdapter>(*fs_));
    auto engine = OpenRocksEngine(*fs_, dir_ / "db", std::move(env), std::move(options));
    EXPECT_TRUE(engine.ok()) << engine.status();
    return *std::move(engine);
  }
  std::string GetFromMemory(storage::Engine& engine, std::string_view key) {
    const int reads = reads_;
    std::string value = "of another key";
    auto found = engine.NewMemorySnapshot()->Get(key, &value);
    EXPECT_EQ(reads_, reads) << key;
    if (absl::IsOutOfRange(found.status())) return "(on disk)";
    EXPECT_TRUE(found.ok()) << found.status();
    return found.ok() && *found ? value : "(none)";
  }

  std::atomic<int> reads_ = 0;
};

TEST_F(RocksMemorySnapshotTest, SeesWhatWasWrittenOrReadOfLate) {
  auto engine = OpenCold();
  EXPECT_TRUE(Put(*engine, "k", "v").ok());
  EXPECT_TRUE(Put(*engine, "large", std::string(kMinBlobBytes, 'l')).ok());
  EXPECT_EQ(GetFromMemory(*engine, "k"), "v");
  EXPECT_EQ(GetFromMemory(*engine, "other"), "(none)");
  EXPECT_EQ(GetFromMemory(*engine, "large"), "(on disk)");
  EXPECT_TRUE(engine->Flush().ok());
  EXPECT_EQ(GetFromMemory(*engine, "k"), "(on disk)");
  EXPECT_EQ(Get(*engine, "k"), "v");
  EXPECT_EQ(GetFromMemory(*engine, "k"), "v");
}

TEST_F(RocksMemorySnapshotTest, KnowsNothingOfTablesThatAreNotOpen) {
  constexpr int kTables = 40;
  auto engine = OpenCold();
  for (int i = 0; i < kTables; ++i) {
    EXPECT_TRUE(Put(*engine, "key" + std::to_string(i), "v").ok());
    EXPECT_TRUE(engine->Flush().ok());
  }
  engine = nullptr;
  engine = OpenCold();
  for (int i = 0; i < kTables; ++i) {
    EXPECT_EQ(GetFromMemory(*engine, "key" + std::to_string(i)), "(on disk)") << i;
  }
}

// The index and the filter of its table lie in many partitions.
TEST_F(RocksMemorySnapshotTest, ReadsNoPartOfALargeTable) {
  constexpr int kKeys = 120'000;
  auto key = [](int i) { return fmt::format("key{:06}", i); };
  auto engine = OpenCold();
  auto batch = engine->NewBatch();
  for (int i = 0; i < kKeys; ++i) batch->Put(key(i), key(i) + std::string(250, 'v'));
  EXPECT_TRUE(engine->Write(*batch).ok());
  EXPECT_TRUE(engine->Flush().ok());
  for (size_t cache_bytes : {4 << 20, 4 << 10}) {
    engine = nullptr;
    engine = OpenCold(cache_bytes);
    for (int i = 0; i < kKeys; i += 3000) {
      EXPECT_EQ(Get(*engine, key(i)).substr(0, 9), key(i));
      const std::string value = GetFromMemory(*engine, key(i)).substr(0, 9);
      EXPECT_EQ(value, cache_bytes > (1 << 20) ? key(i) : "(on disk)");
      EXPECT_EQ(GetFromMemory(*engine, key(kKeys - 1)), "(on disk)");
    }
  }
}

TEST_F(RocksEngineTest, RefusesADirectoryThatIsOpenElsewhere) {
  auto engine = Open();
  auto second = OpenRocksEngine(*fs_, dir_ / "db", SmallOptions());
  EXPECT_FALSE(second.ok());
}

TEST_F(RocksEngineTest, AManifestThatIsDamagedIsDataLoss) {
  {
    auto engine = Open();
    ASSERT_TRUE(Put(*engine, "a", "1").ok());
    ASSERT_TRUE(engine->Flush().ok());
  }
  auto names = posix_->List(dir_ / "db");
  ASSERT_TRUE(names.ok());
  for (const std::string& name : *names) {
    if (name.starts_with("MANIFEST")) {
      auto file = posix_->Open(dir_ / ("db/" + name), OpenMode::kReadWrite);
      ASSERT_TRUE((*file)->WriteAt(10, "garbage").ok());
    }
  }
  auto engine = OpenRocksEngine(*fs_, dir_ / "db", SmallOptions());
  EXPECT_TRUE(absl::IsDataLoss(engine.status())) << engine.status();
}

TEST_F(RocksEngineTest, ManyRangeDeletesStartAFlush) {
  auto engine = Open();
  for (int i = 0; i < 1000; ++i) {
    auto batch = engine->NewBatch();
    batch->DeleteRange("a" + std::to_string(i), "b");
    ASSERT_TRUE(engine->Write(*batch).ok());
    ASSERT_LT(engine->UnflushedRangeDeletes(), 200u);
  }
}

TEST_F(RocksEngineTest, AFullDiskIsAClearErrorAndServesAgainWhenThereIsRoom) {
  auto engine = Open();
  ASSERT_TRUE(Put(*engine, "flushed", "1").ok());
  ASSERT_TRUE(engine->Flush().ok());
  ASSERT_TRUE(Put(*engine, "waiting", "2").ok());
  plan_.SetHook([](FsOp op, const std::string&) {
    bool fails = op == FsOp::kWrite || op == FsOp::kStat;  // kStat: no word of room either
    return fails ? absl::ResourceExhaustedError("no space left") : absl::OkStatus();
  });
  EXPECT_TRUE(absl::IsResourceExhausted(engine->Flush())) << "flush on a full disk";
  absl::Status refused = Put(*engine, "later", "3");
  EXPECT_TRUE(refused.ok() || absl::IsResourceExhausted(refused)) << refused;
  EXPECT_EQ(Get(*engine, "waiting"), "2");
  plan_.Clear();
  EXPECT_TRUE(Put(*engine, "room", "4").ok());
  absl::Status flushed = engine->Flush();
  EXPECT_TRUE(flushed.ok()) << flushed;
  for (const char* key : {"1", "2", "3"}) {
    ASSERT_TRUE(Put(*engine, key, key).ok());
    ASSERT_TRUE(engine->Flush().ok());
    std::string value;
    EXPECT_TRUE(engine->GetPersisted(key, &value).value()) << "Flush returned too early";
  }
  engine = nullptr;
  engine = Open();
  EXPECT_EQ(Get(*engine, "waiting"), "2");
  EXPECT_EQ(Get(*engine, "room"), "4");
}

// RocksDB remembers that error for as long as it is open, and refuses the writes that should wait.
// Here a long wait may show as a lack of room, which callers meet by trying again. And when the
// MANIFEST had no room either, RocksDB may have to be opened again.
TEST_F(RocksEngineTest, ACompactionWithoutRoomDoesNotEndLaterWrites) {
  auto engine = Open();
  auto on = [](std::string_view pool) {
    std::string name(16, '\0');
    pthread_getname_np(pthread_self(), name.data(), name.size());
    return name.starts_with(pool);
  };
  std::atomic<int> refused = 0;
  plan_.SetHook([&](FsOp op, const std::string&) {
    if (op != FsOp::kWrite || !on("rocksdb:low")) return absl::OkStatus();
    ++refused;
    return absl::ResourceExhaustedError("no space left");
  });
  for (int i = 0; refused == 0; ++i) {
    ASSERT_LT(i, 1000) << "no compaction";
    ASSERT_TRUE(Put(*engine, "key" + std::to_string(i % 10), std::string(1000, 'v')).ok());
    const absl::Status flushed = engine->Flush();
    ASSERT_TRUE(flushed.ok() || refused > 0) << flushed;
  }
  plan_.SetHook([&](FsOp op, const std::string&) {  // a disk on which flushes take their time
    if (op != FsOp::kStat && on("rocksdb:high")) {
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return absl::OkStatus();
  });
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  for (int i = 0; i < 64; ++i) {
    absl::Status written;
    do {
      if (absl::IsAborted(written)) {
        engine = nullptr;
        engine = Open();
      }
      written = Put(*engine, std::to_string(i), std::string(1 << 20, 'w'));
    } while (!written.ok() && std::chrono::steady_clock::now() < deadline);
    ASSERT_EQ(written, absl::OkStatus());
  }
}

TEST_F(RocksEngineTest, AFailedSyncIsDataLossAndStaysIt) {
  auto engine = Open();
  ASSERT_TRUE(Put(*engine, "a", "1").ok());
  plan_.Fail(FsOp::kSync, ".sst", 0, absl::DataLossError("input/output error"));
  absl::Status flush = engine->Flush();
  EXPECT_TRUE(absl::IsDataLoss(flush)) << flush;
  absl::Status write = Put(*engine, "b", "2");
  EXPECT_TRUE(absl::IsDataLoss(write)) << write;
}

TEST_F(RocksEngineTest, WritesGoOnDuringAFlush) {
  auto engine = Open();
  ASSERT_TRUE(Put(*engine, "a", "1").ok());
  Mutex mu;
  CondVar changed;
  bool flushing = false, released = false;
  plan_.SetHook([&](FsOp op, const std::string& path) {
    if (op == FsOp::kSync && path.ends_with(".sst")) {
      MutexLock lock(mu);
      flushing = true;
      changed.NotifyAll();
      while (!released) changed.Wait(mu);
    }
    return absl::OkStatus();
  });
  std::thread flusher([&] { EXPECT_TRUE(engine->Flush().ok()); });
  {
    MutexLock lock(mu);
    while (!flushing) changed.Wait(mu);
  }
  EXPECT_TRUE(Put(*engine, "b", "2").ok());
  EXPECT_EQ(Get(*engine, "a"), "1");
  EXPECT_EQ(Get(*engine, "b"), "2");
  {
    MutexLock lock(mu);
    released = true;
    changed.NotifyAll();
  }
  flusher.join();
  plan_.Clear();
}

// The files that make a flush durable are synced, and so is their directory, before Flush returns.
TEST_F(RocksEngineTest, AFlushSyncsFilesAndDirectory) {
  auto engine = Open();
  ASSERT_TRUE(Put(*engine, "a", "1").ok());
  Mutex mu;
  std::string synced;
  plan_.SetHook([&](FsOp op, const std::string& path) {
    MutexLock lock(mu);
    if (op == FsOp::kSync && path.ends_with(".sst")) synced += "table ";
    if (op == FsOp::kSyncDir) synced += "directory ";
    if (op == FsOp::kSync && path.find("MANIFEST") != std::string::npos) synced += "manifest ";
    return absl::OkStatus();
  });
  ASSERT_TRUE(engine->Flush().ok());
  plan_.Clear();
  EXPECT_EQ(synced, "table directory manifest ");
}

}  // namespace
}  // namespace kdb::rocks

// Iterators over several levels with range deletions, while a table cannot be read. Each move must
// end where it does in a map, or with an error.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <cerrno>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/env/errno_status.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/storage/overlay.h"
#include "pkg/storage/table_damage.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

// The parameter is the seed.
class TableReadCheckTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  using Records = std::map<std::string, std::string>;
  static constexpr uint64_t kKeys = 400;
  static constexpr int kRounds = 150;

  void SetUp() override {
    ASSERT_TRUE(fs_.CreateDir("/db").ok());
    ASSERT_NO_FATAL_FAILURE(WriteLevels());
    engine_ = OpenRocksEngine(fs_, "/db", env_, SmallTables()).value();
    ASSERT_TRUE(engine_->Checkpoint("/copy").ok());
    copy_ = engine_->OpenCopy("/copy").value();
    const auto batch = engine_->NewBatch();
    DeleteRange(*batch);
    ASSERT_TRUE(engine_->Write(*batch).ok());
    snapshot_ = engine_->NewSnapshot();
    const std::vector<std::string> names = fs_.List("/db").value();
    for (const std::string& name : names) {
      if (name.ends_with(".sst")) tables_.push_back("/db/" + name);
    }
    ASSERT_GT(tables_.size(), 15U);
  }

  // Few blocks stay in the cache and few tables stay open, so reads meet the faults.
  rocksdb::Options SmallTables() const {
    rocksdb::Options options = RocksOptions({.block_cache_bytes = 8 << 10});
    auto* table = options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    table->block_size = 200;
    table->metadata_block_size = 50;
    options.env = env_.get();
    options.disable_auto_compactions = true;
    options.level_compaction_dynamic_level_bytes = false;
    options.max_open_files = 20;
    options.table_cache_numshardbits = 0;
    options.max_file_opening_threads = 1;
    return options;
  }
  static std::string Key(uint64_t n) { return fmt::format("{:04}", n); }
  std::string AnyKey() { return Key(random_.Uniform(kKeys)); }
  template <typename Writer>
  void DeleteRange(Writer& writer) {
    const uint64_t first = random_.Uniform(kKeys), end = first + 1 + random_.Uniform(kKeys / 10);
    writer.DeleteRange(Key(first), Key(end));
    records_.erase(records_.lower_bound(Key(first)), records_.lower_bound(Key(end)));
  }
  void Change(rocksdb::DB& db, uint64_t keys) {
    rocksdb::WriteBatch batch;
    for (uint64_t i = 0; i < keys; ++i) {
      const std::string key = AnyKey();
      records_[key] = fmt::format("{:x}{:x}{:040}", random_.Next(), random_.Next(), 0);
      ASSERT_TRUE(batch.Put(key, records_[key]).ok());
    }
    ASSERT_TRUE(db.Write({}, &batch).ok());
  }
  // A snapshot keeps the deleted records in the same tables as their range deletions.
  void WriteLevels() {
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(SmallTables(), "/db", &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    for (const int level : {6, 5, 4, 0, 0}) {
      Change(*db, level == 0 ? kKeys / 4 : kKeys);
      const rocksdb::ManagedSnapshot snapshot(db.get());
      rocksdb::WriteBatch batch;
      for (int i = 0; i < 3; ++i) DeleteRange(batch);
      ASSERT_TRUE(db->Write({}, &batch).ok() && db->Flush({}).ok());
      if (level == 0) continue;
      rocksdb::ColumnFamilyMetaData layout;
      db->GetColumnFamilyMetaData(&layout);
      rocksdb::CompactionOptions small;
      small.compression = SmallTables().compression;
      small.output_file_size_limit = 2000;
      ASSERT_TRUE(db->CompactFiles(small, {layout.levels[0].files.at(0).name}, level).ok());
    }
    copied_ = records_;
  }

  // Checks the iterator against the position in `records`, and tells whether both are on a record.
  static bool Compare(const storage::Iterator& it, const Records& records,
                      Records::const_iterator at) {
    if (!it.status().ok()) {
      EXPECT_FALSE(it.Valid() || it.gave_up_at());
      return false;
    }
    if (const auto reached = it.gave_up_at()) {
      EXPECT_TRUE(at == records.end() || *reached <= at->first);
      return false;
    }
    EXPECT_EQ(it.Valid() ? fmt::format("{}={}", it.key(), it.value()) : "none",
              at != records.end() ? fmt::format("{}={}", at->first, at->second) : "none");
    return it.Valid() && at != records.end();
  }
  // Seeks a few times, and steps on from there, mostly in the direction of the seek.
  absl::Status Wander(const storage::Reader& reader, const Records& all) {
    const std::string lower = random_.OneIn(3) ? AnyKey() : "";
    const std::string upper = random_.OneIn(3) ? std::max(lower, AnyKey()) + "+" : "";
    const Records records(all.lower_bound(lower),
                          upper.empty() ? all.end() : all.lower_bound(upper));
    const auto before = [&](auto at) { return at == records.begin() ? records.end() : --at; };
    const auto it =
        random_.OneIn(2) ? reader.NewIterator(lower, upper) : reader.NewScan(lower, upper);
    const bool limited = random_.OneIn(5);
    if (limited) it->LimitSkips(5);
    for (int seeks = 0; seeks < (limited ? 1 : 3) && it->status().ok(); ++seeks) {
      bool forward = limited || random_.OneIn(2);
      auto at = forward ? records.begin() : before(records.end());
      if (const std::string key = AnyKey(); random_.OneIn(3)) {
        forward ? it->SeekToFirst() : it->SeekToLast();
      } else {
        forward ? it->Seek(key) : it->SeekForPrev(key);
        at = forward ? records.lower_bound(key) : before(records.upper_bound(key));
      }
      for (int steps = 0; Compare(*it, records, at) && steps < 200 && !HasFailure(); ++steps) {
        if (!limited && random_.OneIn(100)) forward = !forward;
        forward ? it->Next() : it->Prev();
        at = forward ? std::next(at) : before(at);
      }
    }
    return it->status();
  }
  absl::Status WanderInAnyReader() {
    const storage::Overlay overlay(*snapshot_);
    const std::vector<const storage::Reader*> readers = {engine_.get(), snapshot_.get(), &overlay,
                                                         copy_.get()};
    const storage::Reader* reader = readers[random_.Uniform(readers.size())];
    const Records& records = reader == copy_.get() ? copied_ : records_;
    absl::Status status = Wander(*reader, records);
    std::string value;
    const std::string key = AnyKey();
    if (const absl::StatusOr<bool> found = reader->Get(key, &value); found.ok()) {
      EXPECT_EQ(*found ? value : "none", records.contains(key) ? records.at(key) : "none") << key;
    }
    return status;
  }
  // Makes a fault in each round, and returns the number of iterators that reported it.
  template <typename Fail, typename Repair, typename IsExpected>
  int CountErrors(Fail fail, Repair repair, IsExpected is_expected) {
    int errors = 0;
    for (int round = 0; round < kRounds && !HasFailure(); ++round) {
      SCOPED_TRACE(fmt::format("round {}", round));
      fail();
      const absl::Status status = WanderInAnyReader();
      EXPECT_TRUE(status.ok() || is_expected(status)) << status;
      errors += status.ok() ? 0 : 1;
      repair();
    }
    return errors;
  }
  // The copy's tables are hard links, so the bit flips there too.
  int CountErrorsOfFlips(std::optional<uint64_t> last_bytes) {
    std::string table;
    uint64_t bit = 0;
    const auto flip = [&] { EXPECT_TRUE(FlipBit(fs_, table, bit).ok()); };
    const auto choose_and_flip = [&] {
      table = tables_[random_.Uniform(tables_.size())];
      const uint64_t size = fs_.FileSize(table).value();
      bit = 8 * size - 1 - random_.Uniform(8 * last_bytes.value_or(size));
      flip();
    };
    // A version that changed looks like that of a newer release.
    return CountErrors(choose_and_flip, flip, [](const absl::Status& status) {
      return storage::IsTableDamage(status) || absl::IsUnimplemented(status);
    });
  }
  int CountErrorsOfOneCall(FsOp op, uint64_t calls, const absl::Status& error) {
    return CountErrors([&] { fs_.faults().Fail(op, ".sst", random_.Uniform(calls), error); },
                       [&] { fs_.faults().Clear(); },
                       [&](const absl::Status& status) {
                         return status.code() == error.code() && !IsDamage(status);
                       });
  }

  Random random_{GetParam()};
  MemoryFileSystem fs_;
  const std::shared_ptr<rocksdb::Env> env_ =
      rocksdb::NewCompositeEnv(std::make_shared<EnvAdapter>(fs_));
  Records records_, copied_;
  std::vector<std::string> tables_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<storage::Copy> copy_;
  std::unique_ptr<storage::Snapshot> snapshot_;
};

TEST_P(TableReadCheckTest, WholeTablesGiveNoError) {
  for (int round = 0; round < kRounds / 3; ++round)
    ASSERT_EQ(WanderInAnyReader(), absl::OkStatus());
}

TEST_P(TableReadCheckTest, ABitFlipsAnywhere) {
  EXPECT_GT(CountErrorsOfFlips(std::nullopt), kRounds / 5);
}

TEST_P(TableReadCheckTest, ABitFlipsInTheMagicNumber) {
  EXPECT_GT(CountErrorsOfFlips(8), kRounds / 10);
}

TEST_P(TableReadCheckTest, OneReadFails) {
  EXPECT_GT(CountErrorsOfOneCall(FsOp::kRead, 200, absl::DataLossError("EIO")), kRounds / 5);
}

TEST_P(TableReadCheckTest, OneOpenLacksADescriptor) {
  EXPECT_GT(CountErrorsOfOneCall(FsOp::kOpen, 10, ErrnoStatus(EMFILE, "open", "a.sst")),
            kRounds / 5);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TableReadCheckTest, ::testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace kdb::rocks

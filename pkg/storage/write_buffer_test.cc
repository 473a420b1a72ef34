#include "pkg/storage/write_buffer.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <thread>
#include <utility>
#include <vector>

#include "pkg/storage/disk_gauge.h"
#include "pkg/storage/write_buffer_fixture_test.h"
#include "pkg/testing/engine/engine_contract_test.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::storage {
namespace {

class BufferUnderTest final : public EngineUnderTest {
 public:
  explicit BufferUnderTest(size_t bytes) : bytes_(bytes) { Open(); }

  Engine& engine() override {
    if (random_.OneIn(3)) executor_.Run();
    return *buffered_;
  }
  void Crash(Random& random) override {
    buffered_.reset();
    executor_.Run();
    memory_->Crash(random);
    Open();
  }

 private:
  void Open() {
    buffered_ = NewBufferedEngine(std::make_unique<ForwardingEngine>(*memory_), WithCaches(bytes_),
                                  executor_);
  }

  const size_t bytes_;
  Random random_{1};
  HeldExecutor executor_;
  const std::unique_ptr<MemoryEngine> memory_ = NewMemoryEngine();
  std::unique_ptr<Engine> buffered_;
};

// Full after each write, after some, and never.
INSTANTIATE_TEST_SUITE_P(WriteBuffer, EngineContract,
                         testing::Values([] { return std::make_unique<BufferUnderTest>(0); },
                                         [] { return std::make_unique<BufferUnderTest>(4000); },
                                         [] {
                                           return std::make_unique<BufferUnderTest>(1 << 30);
                                         }));

TEST_F(WriteBufferTest, AKeyThatIsOverwrittenIsWrittenOnce) {
  Open(1 << 20);
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(Put("counter", std::to_string(i)).ok());
  EXPECT_EQ(below_->writes, 0u);
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_EQ(below_->changes, 1u);
  EXPECT_EQ(Contents(*memory_), (Model{{"counter", "999"}}));
}

// Like a page, it has another size after each change.
std::string PageNumber(int n) { return std::string(500 + n % 200, static_cast<char>(n)); }

TEST_F(WriteBufferTest, APageThatIsOverwrittenDoesNotFillItsGeneration) {
  Open(100'000);
  for (int i = 0; i < 5000; ++i) {
    ASSERT_TRUE(Put("page", PageNumber(i)).ok());
    ASSERT_EQ(Read(*engine_, "page"), PageNumber(i));
    executor_.Run();
  }
  EXPECT_EQ(below_->writes, 0u);
}

TEST_F(WriteBufferTest, ReadersKeepAPageThatIsOverwritten) {
  Open(1 << 20);
  auto overwrite = [this] {
    for (int i = 1; i < 100; ++i) ASSERT_TRUE(Put("page", PageNumber(i)).ok());
  };
  ASSERT_TRUE(Put("page", PageNumber(0)).ok());
  std::unique_ptr<Snapshot> snapshot = engine_->NewSnapshot();
  overwrite();
  EXPECT_EQ(Read(*snapshot, "page"), PageNumber(0));
  snapshot.reset();

  ASSERT_TRUE(Put("page", PageNumber(0)).ok());
  const std::unique_ptr<Iterator> it = engine_->NewIterator("", "");
  it->SeekToFirst();
  overwrite();
  EXPECT_EQ(it->value(), PageNumber(0));
}

TEST_F(WriteBufferTest, AReaderBesideTheWriterSeesWholePagesOfOneBatch) {
  Open(1 << 30);
  auto write = [this](int n) {
    auto batch = engine_->NewBatch();
    for (const char* key : {"a", "b"}) batch->Put(key, std::string(500, static_cast<char>(n)));
    ASSERT_TRUE(engine_->Write(*batch).ok());
  };
  write(0);
  std::jthread reader([this](const std::stop_token& stop) {
    do {
      const std::unique_ptr<Snapshot> snapshot = engine_->NewSnapshot();
      const std::string a = Read(*snapshot, "a");
      ASSERT_EQ(a, std::string(500, a[0]));
      ASSERT_EQ(Read(*snapshot, "b"), a);
    } while (!stop.stop_requested());
  });
  for (int n = 1; n < 20'000; ++n) write(n);
}

TEST_F(WriteBufferTest, AKeyThatCameAndWentIsNotWritten) {
  Open(1 << 20);
  auto batch = engine_->NewBatch();
  batch->Insert("lock", "mine");
  batch->Put("a", "1");
  ASSERT_TRUE(engine_->Write(*batch).ok());
  batch->Clear();
  batch->Delete("lock");
  batch->Delete("a");
  ASSERT_TRUE(engine_->Write(*batch).ok());
  EXPECT_EQ(Contents(*engine_), Model());
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_EQ(below_->changes, 1u) << "the deletion of a, which may be there";
}

TEST_F(WriteBufferTest, MemoryIsBounded) {
  Open(300'000);
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_TRUE(Put(std::to_string(i), std::string(100, 'v')).ok());
    ASSERT_LT(engine_->ApproximateBytes() - memory_->ApproximateBytes(), 201'000u);
  }
}

TEST_F(WriteBufferTest, WhatCannotBeWrittenWaitsAndTheNextWriteTells) {
  Open(30'000);
  below_->status = absl::ResourceExhaustedError("disk full");
  int accepted = 0;
  while (Put(std::to_string(accepted), std::string(1000, 'v')).ok()) {
    ++accepted;
    executor_.Run();
  }
  EXPECT_GT(accepted, 5);
  EXPECT_TRUE(absl::IsResourceExhausted(Put("a", "1")));
  EXPECT_TRUE(absl::IsResourceExhausted(engine_->Flush()));
  EXPECT_EQ(Contents(*engine_).size(), static_cast<size_t>(accepted));
  below_->status = absl::OkStatus();
  EXPECT_TRUE(Put("a", "1").ok());
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_EQ(Contents(*memory_).size(), static_cast<size_t>(accepted) + 1);
}

TEST_F(WriteBufferTest, WritesPauseMoreAndMoreWhileTheOlderGenerationWaits) {
  std::vector<std::chrono::nanoseconds> pauses;
  engine_ = NewBufferedEngine(
      std::make_unique<ForwardingEngine>(*memory_),
      {.bytes = 300'000, .pause = [&pauses](auto time) { pauses.push_back(time); }}, executor_);
  int key = 10'000;
  auto put = [&] { ASSERT_TRUE(Put(std::to_string(key++), std::string(100, 'v')).ok()); };
  while (executor_.Backlog() == 0) put();
  EXPECT_TRUE(pauses.empty());
  while (pauses.size() < 50 && executor_.Backlog() == 1) put();
  ASSERT_EQ(pauses.size(), 50u);
  EXPECT_TRUE(std::is_sorted(pauses.begin(), pauses.end()));
  EXPECT_GT(pauses.back(), pauses.front());
  executor_.Run();
  for (int i = 0; i < 50; ++i) put();
  EXPECT_EQ(pauses.size(), 50u);
}

// It and each of its snapshots hold `token`.
class SnapshotCounter final : public ForwardingEngine {
 public:
  SnapshotCounter(Engine& engine, std::shared_ptr<int> token)
      : ForwardingEngine(engine), token_(std::move(token)) {}
  std::unique_ptr<Snapshot> NewSnapshot() const override {
    return std::make_unique<Counted>(token_);
  }

 private:
  struct Counted final : Snapshot {
    explicit Counted(std::shared_ptr<int> of) : token(std::move(of)) {}
    absl::StatusOr<bool> Get(std::string_view, std::string*) const override { return false; }
    std::unique_ptr<Iterator> NewIterator(std::string_view, std::string_view) const override {
      return nullptr;
    }
    const std::shared_ptr<int> token;
  };
  const std::shared_ptr<int> token_;
};

TEST_F(WriteBufferTest, TasksThatAreLeftHoldNoSnapshotOfTheEngine) {
  const auto token = std::make_shared<int>();
  engine_ = NewBufferedEngine(std::make_unique<SnapshotCounter>(*memory_, token), {}, executor_);
  ASSERT_TRUE(Put("a", "1").ok());
  ASSERT_GT(executor_.Backlog(), 0u);
  engine_.reset();
  EXPECT_EQ(token.use_count(), 1);
}

TEST_F(WriteBufferTest, ALongValueIsNoQuickRead) {
  Open(1 << 20);
  ASSERT_TRUE(Put("long", std::string(100'000, 'v')).ok());
  ASSERT_TRUE(Put("short", "v").ok());
  const auto snapshot = engine_->NewMemorySnapshot();
  std::string value;
  EXPECT_TRUE(absl::IsOutOfRange(snapshot->Get("long", &value).status()));
  EXPECT_TRUE(snapshot->Get("short", &value).value());
}

// Readers keep their moment, whatever is written and moved to the engine below meanwhile.
TEST_F(WriteBufferTest, SnapshotsOfAnyAgeStayAsTheyAre) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    Random random(seed);
    Open(5000);
    Model model = Contents(*engine_);
    std::deque<std::pair<std::unique_ptr<Snapshot>, Model>> snapshots;
    for (int step = 0; step < 600; ++step) {
      auto batch = engine_->NewBatch();
      for (uint64_t n = random.Uniform(6); n-- > 0;) {
        const std::string key = std::to_string(random.Uniform(60));
        if (random.OneIn(3)) {
          batch->Delete(key);
          model.erase(key);
        } else {
          model[key] = std::to_string(step);
          batch->Put(key, model[key]);
        }
      }
      if (random.OneIn(60)) {
        batch->DeleteRange("2", "4");
        model.erase(model.lower_bound("2"), model.lower_bound("4"));
      }
      ASSERT_TRUE(engine_->Write(*batch).ok());
      if (random.OneIn(5)) snapshots.emplace_back(engine_->NewSnapshot(), model);
      if (random.OneIn(5)) executor_.Run();
      if (snapshots.empty() || !random.OneIn(4)) continue;
      const auto& [snapshot, then] = snapshots[random.Uniform(snapshots.size())];
      ASSERT_EQ(Contents(*snapshot), then);
      // In turns: what one of them brings into the value cache must not mislead the other.
      for (int i = 0; i < 60; ++i) {
        const std::string key = std::to_string(i);
        ASSERT_EQ(Read(*snapshot, key), then.contains(key) ? then.at(key) : "(none)");
        ASSERT_EQ(Read(*engine_, key), model.contains(key) ? model.at(key) : "(none)");
      }
      if (snapshots.size() > 20) snapshots.pop_front();
    }
    snapshots.clear();
    engine_.reset();
  }
}

// Random changes: FirstByte, which may know it without the engine, says what Get says.
class FirstByteTest : public WriteBufferTest {
 protected:
  void Open(size_t bytes, size_t key_bytes) {
    engine_ = nullptr;
    executor_.Run();
    engine_ = NewBufferedEngine(
        std::make_unique<ForwardingEngine>(*memory_),
        {.bytes = bytes, .key_bytes = key_bytes, .key_ranges = {{"a", "b"}, {"c", "d"}}},
        executor_);
  }
  std::string RandomKey() {
    return (random_.OneIn(2) ? "a" : "c") + std::to_string(random_.Uniform(3000));
  }
  void Change() {
    auto batch = engine_->NewBatch();
    for (int i = 0; i < 10; ++i) {
      const std::string key = RandomKey();
      random_.OneIn(3) ? batch->Delete(key) : batch->Put(key, key.substr(random_.Uniform(2)));
    }
    if (random_.OneIn(500)) batch->DeleteRange("a", "a2");
    ASSERT_TRUE(engine_->Write(*batch).ok());
  }

  Random random_{3};
};

TEST_F(FirstByteTest, IsThatOfTheValue) {
  for (const size_t key_bytes : {0, 32 << 10, 1 << 20}) {
    Open(20'000, key_bytes);
    for (int i = 0; i < 3000; ++i) {
      Change();
      if (random_.OneIn(5)) executor_.Run();
      if (random_.OneIn(300)) {
        ASSERT_TRUE(engine_->Flush().ok());
      }
      for (int n = 0; n < 10; ++n) {
        const std::string key = RandomKey();
        std::string value;
        const bool found = engine_->NewSnapshot()->Get(key, &value).value();
        ASSERT_EQ(engine_->Get(key, &value).value(), found) << key;
        const auto expected = found ? std::optional(FirstByteOf(value)) : std::nullopt;
        ASSERT_EQ(engine_->FirstByte(key).value(), expected) << key;
      }
    }
  }
}

// Its snapshots can be scanned alone.
class ScannedEngine final : public ForwardingEngine {
 public:
  using ForwardingEngine::ForwardingEngine;
  std::unique_ptr<Snapshot> NewSnapshot() const override {
    return std::make_unique<Scanned>(ForwardingEngine::NewSnapshot(), fetched);
  }

  mutable std::vector<std::string> fetched;  // by Prefetch

 private:
  class Scanned final : public Snapshot {
   public:
    Scanned(std::unique_ptr<Snapshot> snapshot, std::vector<std::string>& fetched)
        : snapshot_(std::move(snapshot)), fetched_(fetched) {}
    void Prefetch(std::span<const std::string_view> keys) const override {
      fetched_.insert(fetched_.end(), keys.begin(), keys.end());
    }
    absl::StatusOr<bool> Get(std::string_view, std::string*) const override {
      return absl::DataLossError("asked");
    }
    std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                          std::string_view upper) const override {
      return snapshot_->NewIterator(lower, upper);
    }

   private:
    const std::unique_ptr<Snapshot> snapshot_;
    std::vector<std::string>& fetched_;
  };
};

TEST_F(FirstByteTest, NeedsNoEngineOnceItHasReadTheKeys) {
  auto batch = memory_->NewBatch();
  batch->Put("a1", "x");
  ASSERT_TRUE(memory_->Write(*batch).ok());
  engine_ = NewBufferedEngine(std::make_unique<ScannedEngine>(*memory_),
                              {.bytes = 1 << 20, .key_bytes = 1 << 20, .key_ranges = {{"a", "b"}}},
                              executor_);
  EXPECT_FALSE(engine_->FirstByte("a1").ok());
  executor_.Run();
  EXPECT_EQ(engine_->FirstByte("a1").value(), 'x');
  EXPECT_EQ(engine_->FirstByte("a2").value(), std::nullopt);
}

TEST_F(FirstByteTest, GetNeedsNoEngineForAKeyThatIsKnownAbsent) {
  engine_ = NewBufferedEngine(std::make_unique<ScannedEngine>(*memory_),
                              {.bytes = 1 << 20, .key_bytes = 1 << 20, .key_ranges = {{"a", "b"}}},
                              executor_);
  executor_.Run();
  std::string value;
  EXPECT_FALSE(engine_->Get("a1", &value).value());
  EXPECT_FALSE(engine_->Get("b1", &value).ok());  // it is outside the ranges
  EXPECT_FALSE(engine_->NewSnapshot()->Get("a1", &value).ok());
}

TEST_F(FirstByteTest, OnlyASlowDiskFetchesAheadWhatMemoryLacks) {
  const SystemClock clock;
  DiskGauge disk(clock);
  auto below = std::make_unique<ScannedEngine>(*memory_);
  const std::vector<std::string>& fetched = below->fetched;
  engine_ = NewBufferedEngine(
      std::move(below), {.bytes = 1 << 20, .key_ranges = {{"a", "b"}}, .disk = &disk}, executor_);
  ASSERT_TRUE(Put("buffered", "v").ok());
  const std::vector<std::string_view> keys = {"a1", "buffered", "cold"};
  engine_->Prefetch(keys);
  while (!disk.slow()) disk.NoteWait(std::chrono::seconds(1));
  engine_->NewMemorySnapshot()->Prefetch(keys);
  EXPECT_TRUE(fetched.empty());
  engine_->NewSnapshot()->Prefetch(keys);
  EXPECT_EQ(fetched, std::vector<std::string>{"cold"});
}

TEST_F(FirstByteTest, KeysAreLearnedInAHurryWhileWritesHaveToAskTheEngine) {
  auto batch = memory_->NewBatch();
  for (int i = 0; i < 60'000; ++i) batch->Put("a" + std::to_string(i), "x");
  ASSERT_TRUE(memory_->Write(*batch).ok());
  auto time_to_learn = [this](int look_ups) {
    executor_.waited = {};
    Open(1 << 20, 4 << 20);
    while (executor_.Backlog() > 0) {
      for (int i = 0; i < look_ups; ++i) EXPECT_EQ(engine_->FirstByte("c").value(), std::nullopt);
      executor_.RunOne();
    }
    return executor_.waited;
  };
  EXPECT_GT(time_to_learn(1), 10 * time_to_learn(100));
}

TEST_F(WriteBufferTest, AGenerationThatOneWriteMakesOversizeIsWrittenAtOnceAndNotKept) {
  Open(1 << 20);
  const std::string large(8 << 20, 'v');
  ASSERT_TRUE(Put("large", large).ok());
  executor_.Run();
  EXPECT_EQ(below_->writes, 1);
  EXPECT_TRUE(Read(*engine_, "large") == large);
  // A reader who cannot wait gets no long value from a generation, but does from this engine.
  std::string value;
  EXPECT_TRUE(engine_->NewMemorySnapshot()->Get("large", &value).ok());
}

TEST_F(WriteBufferTest, AnOversizeGenerationWaitsUntilTheWriterHasFreedItsBatch) {
  Open(1 << 20);
  const std::unique_ptr<WriteBatch> batch = engine_->NewBatch();
  batch->Put("large", std::string(8 << 20, 'v'));
  ASSERT_TRUE(engine_->Write(*batch).ok());
  executor_.Run();
  EXPECT_EQ(below_->writes, 0);
  batch->Clear();
  executor_.Run();
  EXPECT_EQ(below_->writes, 1);
}

TEST_F(WriteBufferTest, TheWriterOfAHugeBatchWaitsForItsFlush) {
  Open(1 << 20);
  ASSERT_TRUE(Put("large", std::string(8 << 20, 'v')).ok());  // its task has not run yet
  ASSERT_TRUE(Put("huge", std::string(25 << 20, 'v')).ok());
  std::string value;
  EXPECT_TRUE(engine_->GetPersisted("large", &value).value());
  EXPECT_TRUE(engine_->GetPersisted("huge", &value).value());
}

TEST_F(WriteBufferTest, AHugeBatchThatCannotBeFlushedStaysAndTheNextWriteTells) {
  Open(1 << 20);
  below_->status = absl::ResourceExhaustedError("disk full");
  ASSERT_TRUE(Put("huge", std::string(25 << 20, 'v')).ok());
  EXPECT_EQ(Read(*engine_, "huge").size(), 25U << 20);
  EXPECT_TRUE(absl::IsResourceExhausted(Put("a", "1")));
  below_->status = absl::OkStatus();
  EXPECT_TRUE(Put("a", "1").ok());
  EXPECT_EQ(Read(*memory_, "huge").size(), 25U << 20);
}

}  // namespace
}  // namespace kdb::storage

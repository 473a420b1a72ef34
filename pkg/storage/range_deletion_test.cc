// Range deletions in the write buffer: they wait like other changes, and spare what is cached
// outside them.
#include <atomic>
#include <deque>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/storage/overlay.h"
#include "pkg/storage/write_buffer_fixture_test.h"
#include "pkg/testing/engine/contents_test.h"

namespace kdb::storage {
namespace {

// Keys are laid out as in a shard: a slot (one letter), then 'h' for a head or 'p' for a part of a
// value. Only heads lie in key ranges.
constexpr int kTestSlots = 6;
std::string SlotKey(uint64_t slot) { return {static_cast<char>('a' + slot)}; }
std::string HeadKey(uint64_t slot, uint64_t n) { return SlotKey(slot) + "h" + std::to_string(n); }

BufferOptions WithSlots(size_t bytes, size_t cache_bytes) {
  BufferOptions options = {.bytes = bytes, .key_bytes = cache_bytes, .value_bytes = cache_bytes};
  for (int slot = 0; slot < kTestSlots; ++slot) {
    options.key_ranges.emplace_back(SlotKey(slot) + "h", SlotKey(slot) + "i");
  }
  return options;
}

// Counts the look-ups and scans of its snapshots.
class AskedEngine final : public ForwardingEngine {
 public:
  using ForwardingEngine::ForwardingEngine;
  std::unique_ptr<Snapshot> NewSnapshot() const override {
    return std::make_unique<Asked>(ForwardingEngine::NewSnapshot(), asked);
  }

  mutable size_t asked = 0;

 private:
  class Asked final : public Snapshot {
   public:
    Asked(std::unique_ptr<Snapshot> of, size_t& count) : of_(std::move(of)), count_(count) {}
    absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
      ++count_;
      return of_->Get(key, value);
    }
    std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                          std::string_view upper) const override {
      ++count_;
      return of_->NewIterator(lower, upper);
    }

   private:
    const std::unique_ptr<Snapshot> of_;
    size_t& count_;
  };
};

class RangeDeletionTest : public WriteBufferTest {
 protected:
  ~RangeDeletionTest() override { engine_.reset(); }

  void PutBelow(int slot, int keys) {
    auto batch = memory_->NewBatch();
    for (int n = 0; n < keys; ++n) batch->Put(HeadKey(slot, n), "old");
    ASSERT_TRUE(memory_->Write(*batch).ok());
  }
  void OpenWith(const BufferOptions& options) {
    auto below = std::make_unique<CountingEngine>(asked_);
    below_ = below.get();
    engine_ = NewBufferedEngine(std::move(below), options, executor_);
    executor_.Run();
  }
  // Every slot has 100 keys, and both caches have them all.
  void OpenWarm() {
    for (int slot = 0; slot < kTestSlots; ++slot) PutBelow(slot, 100);
    OpenWith(WithSlots(1 << 20, 1 << 20));
    for (int slot = 0; slot < kTestSlots; ++slot) EXPECT_EQ(KeysIn(slot), 100);
    executor_.Run();
    asked_.asked = 0;
  }
  void DeleteRange(std::string_view begin, std::string_view end) {
    auto batch = engine_->NewBatch();
    batch->DeleteRange(begin, end);
    ASSERT_TRUE(engine_->Write(*batch).ok());
  }
  // Until neither generation has the earlier changes.
  void PassGenerations() {
    for (int i = 0; i < 2; ++i) ASSERT_TRUE(engine_->Flush().ok());
  }
  // How many of the first 100 are there. Both caches must agree.
  int KeysIn(int slot) {
    int keys = 0;
    for (int n = 0; n < 100; ++n) {
      const bool found = Read(*engine_->NewSnapshot(), HeadKey(slot, n)) != "(none)";
      EXPECT_EQ(engine_->FirstByte(HeadKey(slot, n)).value().has_value(), found) << n;
      keys += found;
    }
    return keys;
  }
  bool KnowsAllKeys() {
    const size_t before = asked_.asked;
    EXPECT_EQ(engine_->FirstByte(SlotKey(0) + "h-absent").value(), std::nullopt);
    return asked_.asked == before;
  }

  AskedEngine asked_{*memory_};
};

TEST_F(RangeDeletionTest, WaitsInMemoryAndJoinsAdjacentRanges) {
  OpenWarm();
  ASSERT_TRUE(Put(HeadKey(1, 5), "gone").ok());
  DeleteRange(SlotKey(1), SlotKey(2));
  DeleteRange(SlotKey(2), SlotKey(3));
  EXPECT_EQ(below_->writes, 0u);
  EXPECT_EQ(KeysIn(1) + KeysIn(2), 0);
  EXPECT_EQ(Contents(*engine_).size(), 400u);
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_EQ(below_->changes, 1u);
  EXPECT_EQ(Contents(*memory_).size(), 400u);
}

TEST_F(RangeDeletionTest, OtherSlotsStayCached) {
  OpenWarm();
  DeleteRange(SlotKey(1), SlotKey(3));
  DeleteRange(SlotKey(4) + "p", SlotKey(4) + "q");
  PassGenerations();
  for (const int slot : {0, 3, 4, 5}) EXPECT_EQ(KeysIn(slot), 100);
  EXPECT_TRUE(KnowsAllKeys());
  executor_.Run();
  EXPECT_EQ(asked_.asked, 0u);
  EXPECT_EQ(KeysIn(1) + KeysIn(2), 0);
}

TEST_F(RangeDeletionTest, TheRestOfASlotStaysCached) {
  OpenWarm();
  DeleteRange(HeadKey(1, 2), HeadKey(1, 3));  // 2, and 20 to 29
  PassGenerations();
  asked_.asked = 0;
  EXPECT_EQ(KeysIn(1), 89);
  EXPECT_EQ(asked_.asked, 11u) << "the value cache does not know absent keys";
  EXPECT_TRUE(KnowsAllKeys());
}

TEST_F(RangeDeletionTest, KeysAreLearnedAgainAfterAPartThatIsTooLongToRead) {
  auto batch = memory_->NewBatch();
  const std::string value(1 << 20, 'v');  // counts as many records
  for (int n = 10; n < 70; ++n) batch->Put(HeadKey(1, n), value);
  ASSERT_TRUE(memory_->Write(*batch).ok());
  OpenWith(WithSlots(1 << 20, 8 << 20));
  ASSERT_TRUE(KnowsAllKeys());
  DeleteRange(HeadKey(1, 10), HeadKey(1, 69));
  PassGenerations();
  EXPECT_FALSE(KnowsAllKeys());
  EXPECT_EQ(KeysIn(1), 1);
  executor_.Run();
  EXPECT_TRUE(KnowsAllKeys());
  EXPECT_EQ(KeysIn(1), 1);
}

TEST_F(RangeDeletionTest, AFullKeyCacheKnowsAllKeysOnceTheyFit) {
  PutBelow(1, 10'000);
  PutBelow(2, 100);
  OpenWith(WithSlots(1 << 20, 64 << 10));
  ASSERT_FALSE(KnowsAllKeys());
  DeleteRange(SlotKey(1), SlotKey(2));
  PassGenerations();
  executor_.Run();
  EXPECT_TRUE(KnowsAllKeys());
  EXPECT_EQ(KeysIn(1), 0);
  EXPECT_EQ(KeysIn(2), 100);
}

TEST_F(RangeDeletionTest, ManyRangesEndAGeneration) {
  OpenWith(WithSlots(1 << 30, 0));
  for (int n = 0; n < 1100; ++n) DeleteRange(HeadKey(0, n) + ".", HeadKey(0, n) + "/");
  EXPECT_EQ(below_->writes, 0u) << "the writer leaves that to the executor";
  executor_.Run();
  EXPECT_EQ(below_->changes, 1024u);
  EXPECT_EQ(engine_->UnflushedRangeDeletes(), 1100u);
}

// Random changes, purges and imports beside a model. The parameter is the seed.
class RangeDeletionModelTest : public RangeDeletionTest,
                               public testing::WithParamInterface<uint64_t> {
 protected:
  std::string RandomKey() {
    return SlotKey(random_.Uniform(kTestSlots)) + (random_.OneIn(4) ? "p" : "h") +
           std::to_string(random_.Uniform(12));
  }
  std::pair<std::string, std::string> RandomRange() {
    const uint64_t slot = random_.Uniform(kTestSlots);
    if (random_.OneIn(2)) return {SlotKey(slot), SlotKey(slot + 1 + random_.Uniform(2))};
    const std::string key = RandomKey();
    return {key, random_.OneIn(2) ? key + "5" : std::max(key, RandomKey())};
  }
  // `writer` is a batch or an overlay.
  void Change(auto& writer, Model& model) {
    const std::string key = RandomKey();
    if (random_.OneIn(12)) {
      const auto [begin, end] = RandomRange();
      writer.DeleteRange(begin, end);
      model.erase(model.lower_bound(begin), model.lower_bound(end));
    } else if (random_.OneIn(5)) {
      writer.Delete(key);
      model.erase(key);
    } else {
      const std::string value = std::to_string(random_.Uniform(1000));
      const bool insert = !model.contains(key) && random_.OneIn(2);
      insert ? writer.Insert(key, value) : writer.Put(key, value);
      model[key] = value;
    }
  }
  void Write() {
    Model next = model_;
    auto batch = engine_->NewBatch();
    Overlay overlay(*engine_);
    const bool direct = random_.OneIn(2);
    for (uint64_t n = random_.Uniform(8); n-- > 0;) {
      direct ? Change(*batch, next) : Change(overlay, next);
    }
    overlay.AddTo(*batch);
    if (engine_->Write(*batch).ok()) model_ = std::move(next);
  }
  void Compare(const Reader& reader, const Model& model) {
    for (int i = 0; i < 20; ++i) {
      const std::string key = RandomKey();
      const bool there = model.contains(key);
      ASSERT_EQ(Read(reader, key), there ? model.at(key) : "(none)") << key;
      if (key[1] != 'h') continue;
      ASSERT_EQ(reader.FirstByte(key).value(),
                there ? std::optional(model.at(key).front()) : std::nullopt)
          << key;
    }
    const auto [lower, upper] = RandomRange();
    const Model expected(model.lower_bound(lower), model.lower_bound(upper));
    const auto it = reader.NewIterator(lower, upper);
    ASSERT_EQ(Contents(*it), expected);
    Model backward;
    for (it->SeekToLast(); it->Valid(); it->Prev()) backward.emplace(it->key(), it->value());
    ASSERT_EQ(backward, expected);
  }

  Random random_{GetParam()};
  Model model_;
};

TEST_P(RangeDeletionModelTest, ReadersOfEveryAgeAgreeWithTheModel) {
  OpenWith(WithSlots(GetParam() % 3 * 6000, 64 << 10));
  std::deque<std::pair<std::unique_ptr<Snapshot>, Model>> snapshots;
  for (int step = 0; step < 500 && !HasFailure(); ++step) {
    below_->status = random_.OneIn(8) ? absl::ResourceExhaustedError("full") : absl::OkStatus();
    Write();
    if (random_.OneIn(2) && executor_.Backlog() > 0) executor_.RunOne();
    if (random_.OneIn(20) && engine_->Flush().ok()) {
      ASSERT_EQ(Contents(*memory_), model_);
    }
    if (step % 5 == 0) snapshots.emplace_back(engine_->NewSnapshot(), model_);
    if (snapshots.size() > 10) snapshots.pop_front();
    const auto& [snapshot, then] = snapshots[random_.Uniform(snapshots.size())];
    Compare(*snapshot, then);
    Compare(*engine_, model_);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RangeDeletionModelTest, testing::Range<uint64_t>(1, 13));

// Write number n sets "n", purges the slot n % kTestSlots, and imports every second key again with
// the value n. Which half that is alternates, so a snapshot's "n" tells all its keys and values.
TEST_F(RangeDeletionTest, ReadersBesidePurgesAndImportsSeeTheirOwnMoment) {
  constexpr int kKeys = 10, kWrites = 3000;
  const std::unique_ptr<Executor> background = NewThreadExecutor("write-buffer");
  const auto engine = NewBufferedEngine(NewMemoryEngine(), WithSlots(6000, 64 << 10), *background);
  auto has = [](int n, int key) { return n >= 0 && (n / kTestSlots + key) % 2 == 0; };
  auto write = [&](int n) {
    const int slot = n % kTestSlots;
    auto batch = engine->NewBatch();
    batch->DeleteRange(SlotKey(slot), SlotKey(slot + 1));
    for (int key = 0; key < kKeys; ++key) {
      EXPECT_EQ(engine->FirstByte(HeadKey(slot, key)).value().has_value(),
                has(n - kTestSlots, key));
      if (has(n, key)) batch->Put(HeadKey(slot, key), std::to_string(n));
    }
    batch->Put("n", std::to_string(n));
    EXPECT_TRUE(engine->Write(*batch).ok());
  };
  for (int n = 0; n < kTestSlots; ++n) write(n);
  std::atomic<bool> writing = true;
  auto read = [&] {
    do {
      const std::unique_ptr<Snapshot> snapshot = engine->NewSnapshot();
      const int last = std::stoi(Read(*snapshot, "n"));
      for (int i = 0; i < kTestSlots * kKeys; ++i) {
        const int n = last - i / kKeys, key = i % kKeys;
        ASSERT_EQ(Read(*snapshot, HeadKey(n % kTestSlots, key)),
                  has(n, key) ? std::to_string(n) : "(none)");
      }
    } while (writing);
  };
  const std::jthread first(read), second(read);
  for (int n = kTestSlots; n < kWrites; ++n) write(n);
  writing = false;
}

}  // namespace
}  // namespace kdb::storage

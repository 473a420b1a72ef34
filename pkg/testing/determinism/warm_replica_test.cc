#include "pkg/testing/determinism/warm_replica_test.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>

#include "absl/strings/escaping.h"
#include "pkg/base/check.h"
#include "pkg/storage/write_buffer_fixture_test.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::determinism {
namespace {

constexpr int kMostSnapshots = 4;
constexpr uint64_t kMostCacheBytes = 4 << 20;  // a larger cache holds no more of this state

class RefusingEngine final : public storage::ForwardingEngine {
 public:
  explicit RefusingEngine(storage::Engine& to) : ForwardingEngine(to), to_(to) {}

  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override {
    return to_.FirstByte(key);
  }
  void Prefetch(std::span<const std::string_view> keys) const override { to_.Prefetch(keys); }
  absl::Status Write(storage::WriteBatch& batch) override {
    return full ? absl::ResourceExhaustedError("the disk is full") : to_.Write(batch);
  }

  bool full = false;

 private:
  storage::Engine& to_;
};

// Subscribers and tracking clients come and go.
struct Listeners final : kv::MessageListener, hashcheck::HashListener, hashcheck::DigestListener {
  bool Wants(raft::Term /*term*/) const override { return subscribed; }
  bool WantsChangedKeys() const override { return tracking; }
  void OnMessages(std::vector<exec::Outbox::Message> /*messages*/, uint64_t /*dropped*/) override {}
  void OnTerm(raft::Term /*term*/) override {}
  void OnHashPoint(raft::Index /*index*/, std::unique_ptr<storage::Snapshot> snapshot) override {
    pinned = std::move(snapshot);
  }
  void OnHashVerdict(const raft::StateHash& /*verdict*/) override {}
  void OnDigestPoint(const raft::StateHash& /*point*/) override {}
  void OnDigestVerdict(const hashcheck::DigestVerdict& /*verdict*/) override {}

  bool subscribed = false;
  bool tracking = false;
  std::unique_ptr<storage::Snapshot> pinned;
};

storage::BufferOptions BufferOf(const server::KvOptions& options, Random& random) {
  return {.bytes = std::min<uint64_t>(options.record_cache_bytes, kMostCacheBytes),
          .key_bytes = std::min<uint64_t>(options.key_cache_bytes, kMostCacheBytes),
          .value_bytes = std::min<uint64_t>(options.value_cache_bytes, kMostCacheBytes),
          .seed = random.Next(),
          .key_ranges = kv::ShardState::KeyRanges(),
          .value_ranges = kv::ShardState::ValueRanges()};
}

// Shows both results from shortly before their first difference.
std::string Contrast(std::string_view got, std::string_view expected) {
  const auto same = static_cast<size_t>(std::ranges::mismatch(got, expected).in1 - got.begin());
  const size_t from = same - std::min<size_t>(same, 30);
  return fmt::format("\"{}\" instead of \"{}\"",
                     absl::CHexEscape(std::string(got.substr(from, 150))),
                     absl::CHexEscape(std::string(expected.substr(from, 150))));
}

// Lives from one snapshot to the next.
class WarmReplica {
 public:
  WarmReplica(const History& history, raft::Index checkpoint, FileSystem& files, Random& random)
      : history_(history),
        random_(random),
        options_(DrawSettings(random, history.at(checkpoint).level)),
        buffered_(storage::NewBufferedEngine(history.Restore(checkpoint),
                                             BufferOf(options_, random), background_)),
        engine_(*buffered_),
        journal_({.min_keys = 0, .write_bytes = 200}, engine_, files, "/lookups", {1, 2},
                 obs::NullLogger()),
        state_(kv::ShardState::Open(options_.shard, kv::TestBirth(), engine_, metrics_, &journal_)
                   .value()) {
    state_->SetMessageListener(&listeners_);
    state_->SetHashListener(&listeners_);
    state_->SetDigestListener(&listeners_);
    const shard::Slot moving = shard::SlotOf("{a}");
    state_->dirty().Start({&moving, 1});
  }

  raft::Index index() const { return state_->applied().index; }

  // Stages entries in a few calls, and writes them. Returns the first difference.
  std::string Round() {
    for (uint64_t calls = 1 + random_.Uniform(3); calls > 0; --calls) {
      DoOtherWork();
      if (std::string difference = Stage(); !difference.empty()) return difference;
      if (index() == history_.log.size() ||
          state_->CommitFollows(history_.log[index() - 1].entry)) {
        break;
      }
    }
    engine_.full = random_.OneIn(40);
    EXPECT_EQ(state_->Commit().ok(), !engine_.full);
    return CompareState(history_, index(), *engine_.NewSnapshot());
  }

 private:
  std::string Stage() {
    const raft::Index before = index();
    const std::span<const raftnode::CommittedEntry> rest = std::span(history_.log).subspan(before);
    const size_t most =
        std::min<size_t>(rest.size(), 1 + random_.Uniform(random_.OneIn(2) ? 2 : 30));
    size_t count = 1;
    while (count < most && !state_->CommitFollows(rest[count - 1].entry)) ++count;
    std::vector<Payload> results;
    const absl::Status status = state_->Apply(rest.first(count), &results);
    if (!status.ok()) return status.ToString();
    for (size_t i = 0; i < results.size(); ++i) {
      const std::string_view expected = history_.at(before + i + 1).result.view();
      if (results[i].view() == expected) continue;
      return fmt::format("entry {} has another result: {}", before + i + 1,
                         Contrast(results[i].view(), expected));
    }
    return {};
  }

  void DoOtherWork() {
    listeners_.subscribed = !random_.OneIn(3);
    listeners_.tracking = random_.OneIn(2);
    for (uint64_t tasks = random_.Uniform(20); tasks > 0 && background_.Backlog() > 0; --tasks) {
      background_.RunOne();
    }
    if (random_.OneIn(100)) {
      EXPECT_TRUE(engine_.Flush().ok());
    }
    // A later batch, sent as a read, fills the caches and uses the interpreters.
    const size_t later = std::min<size_t>(index() + random_.Uniform(10), history_.log.size() - 1);
    absl::StatusOr<kv::DecodedEntry> entry = kv::DecodeEntry(history_.log[later].entry.data.view());
    if (!entry.ok() || entry->kind != kv::EntryKind::kStampedBatch) return;
    EXPECT_TRUE(kv::TakeBatchStamp(&entry->body).ok());
    auto now = [&entry] { return entry->leader_time_ms; };
    const absl::Status read = state_->Read(entry->body, 2, now, {}).status();
    EXPECT_TRUE(read.ok()) << read;
  }

  const History& history_;
  Random& random_;
  const server::KvOptions options_;
  storage::HeldExecutor background_;
  const std::unique_ptr<storage::Engine> buffered_;
  RefusingEngine engine_;
  kv::LookupJournal journal_;
  obs::Registry metrics_;
  Listeners listeners_;
  const std::unique_ptr<kv::ShardState> state_;
};

}  // namespace

std::string CompareState(const History& history, raft::Index index, const storage::Reader& state) {
  const Outcome& expected = history.at(index);
  const storage::SystemRecord system = storage::ReadSystemRecord(state).value();
  if (system.rev != expected.rev) {
    return fmt::format("entry {} has another rev: {} instead of {}", index, system.rev,
                       expected.rev);
  }
  if (system.digest != expected.digest) return fmt::format("entry {} has another digest", index);
  if (hashcheck::StateDigest(state).value() == expected.state_hash) return {};
  return fmt::format("entry {} has another state", index);
}

std::string ApplyWarm(const History& history, uint64_t seed) {
  Random random(seed);
  MemoryFileSystem files;
  std::optional<WarmReplica> replica;
  replica.emplace(history, 1, files, random);
  for (int snapshots = 0; replica->index() < history.log.size();) {
    if (std::string difference = replica->Round(); !difference.empty()) return difference;
    if (snapshots == kMostSnapshots || !random.OneIn(100)) continue;
    // From an earlier checkpoint, entries are applied again with the journal's answers.
    auto checkpoint = history.checkpoints.upper_bound(replica->index());
    if (checkpoint == history.checkpoints.end() || random.OneIn(2)) --checkpoint;
    replica.emplace(history, checkpoint->first, files, random);
    ++snapshots;
  }
  return {};
}

}  // namespace kdb::determinism

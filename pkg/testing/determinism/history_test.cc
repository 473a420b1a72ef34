#include "pkg/testing/determinism/history_test.h"

#include <fmt/format.h>

#include <iterator>

#include "cmd/kdb-kv/settings.h"
#include "pkg/base/check.h"

namespace kdb::determinism {
namespace {

constexpr raft::Index kCheckpointEvery = 97;
constexpr raft::Index kSettingsEvery = 16;

// They include the bounds of all settings. A setting refuses those outside of its range.
constexpr std::string_view kSettingValues[] = {"0",    "1",    "100",   "256",  "4096",  "65536",
                                               "1MiB", "3MiB", "64MiB", "4GiB", "64GiB", "1024GiB"};

void DrawSetting(config::Settings& settings, const std::string& name, Random& random) {
  const size_t first = random.Uniform(std::size(kSettingValues));
  for (size_t i = 0; i <= std::size(kSettingValues); ++i) {
    const std::string flag =
        i < std::size(kSettingValues)
            ? fmt::format("--{}={}", name, kSettingValues[(first + i) % std::size(kSettingValues)])
            : fmt::format("--{}=server-{}:1", name, first);
    const char* const arguments[] = {"kdb-kv", flag.c_str()};
    if (settings.Parse(2, arguments).ok()) return;
  }
  ADD_FAILURE() << "add a value for the setting " << name << " to kSettingValues";
}

}  // namespace

server::KvOptions DrawSettings(Random& random, uint32_t level) {
  server::KvOptions options;
  rocks::Options rocks;
  uint64_t known_level = kv::kApplyLevel;
  config::Settings settings("kdb-kv", "", "");
  AddKvSettings(settings, &options, &rocks, &known_level);
  for (const auto& [name, value] : settings.Values()) DrawSetting(settings, name, random);
  if (level >= kDigestLevel && random.OneIn(2)) {
    options.shard.local.op_memory = 1 + random.Uniform(5000);
  }
  options.shard.local.max_dirty_bytes = random.Uniform(10'000);
  options.shard.rules = kTinyRules;
  return options;
}

std::unique_ptr<storage::Engine> History::Restore(raft::Index checkpoint) const {
  std::unique_ptr<storage::Engine> engine = storage::NewMemoryEngine();
  const auto batch = engine->NewBatch();
  for (const auto& [key, value] : checkpoints.at(checkpoint)) batch->Put(key, value);
  EXPECT_TRUE(engine->Write(*batch).ok());
  return engine;
}

const Outcome& ColdReplica::Apply(const raftnode::CommittedEntry& entry) {
  const raft::Index index = entry.entry.index;
  if (index % kSettingsEvery == 1) {
    options_ = DrawSettings(random_, index == 1 ? 0 : history_.outcomes.back().level).shard;
  }
  obs::Registry metrics;
  const auto state = kv::ShardState::Open(options_, kv::TestBirth(), *engine_, metrics).value();
  std::vector<Payload> results;
  const absl::Status status = kv::ApplyAndCommit(*state, {&entry, 1}, &results);
  KDB_CHECK(status.ok(), "entry {}: {}", index, status.ToString());
  membership_ = state->applied().membership;
  history_.log.push_back(entry);
  if (index % kCheckpointEvery == 1) {
    Records& records = history_.checkpoints[index];
    const auto it = engine_->NewIterator({}, {});
    for (it->SeekToFirst(); it->Valid(); it->Next()) records.emplace_back(it->key(), it->value());
  }
  const kv::ShardStats stats = state->stats();
  history_.outcomes.push_back({.result = results.at(0),
                               .level = stats.apply_level,
                               .rev = stats.rev,
                               .digest = stats.digest,
                               .state_hash = hashcheck::StateDigest(*engine_).value()});
  return history_.outcomes.back();
}

}  // namespace kdb::determinism

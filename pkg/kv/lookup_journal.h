// Keeps, in files, what each log entry found out about the keys that it replaced. A restart applies
// these entries again before the key cache is filled, and would search the engine's tables for
// every key.
//
// An answer says what the state was before a committed entry, so it stays true for ever. The files
// are never synced: what is missing or damaged is looked up again. FORMAT.md has the bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/siphash.h"
#include "pkg/env/file_system.h"
#include "pkg/obs/log.h"
#include "pkg/raft/types.h"
#include "pkg/storage/engine.h"

namespace kdb::kv {

struct LookupJournalOptions {
  uint64_t min_keys = 500'000;    // fewer are in the key cache sooner than the log is applied
  size_t write_bytes = 16 << 10;  // gathered for one write; a killed process loses less
  uint64_t file_bytes = 1 << 20;
};

// Reads `engine` for who applies the log, from one thread at a time; Forget may run beside it.
class LookupJournal final : public storage::Reader {
 public:
  // Reads what is in `dir`. `seed` is the group's secret. `engine` and `fs` outlive the journal.
  LookupJournal(const LookupJournalOptions& options, const storage::Reader& engine, FileSystem& fs,
                std::string dir, const SipKey& seed, obs::Logger logger);

  // Until the next call, FirstByte is asked only for keys that the engine has as they were before
  // this entry. `keys`: how many the state has.
  void BeginEntry(raft::Index index, raft::Term term, uint64_t keys);
  // Writes the answers that have gathered, if they are enough. Between entries.
  void Write();
  // Removes the files that no restart needs, now that the state is durable up to `persisted`.
  void Forget(raft::Index persisted) const;

  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override;
  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return engine_.Get(key, value);
  }
  void Prefetch(std::span<const std::string_view> keys) const override { engine_.Prefetch(keys); }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return engine_.NewIterator(lower, upper);
  }

 private:
  absl::Status Load();
  void Recall();
  void EndEntry();
  absl::Status WriteBlock();

  const LookupJournalOptions options_;
  const storage::Reader& engine_;
  FileSystem& fs_;
  const std::string dir_;
  const SipKey seed_;
  const obs::Logger logger_;

  // Entries from before the start, and those of them that are still to come.
  std::string loaded_;
  std::string_view to_come_;
  raft::Index last_kept_ = 0;  // no entry up to it is recorded again

  // Of the present entry.
  raft::Index index_ = 0;
  raft::Term term_ = 0;
  absl::flat_hash_map<uint64_t, std::optional<char>> recalled_;  // by the hash of the key
  bool recording_ = false;
  mutable std::string answers_;

  std::string unwritten_;  // entries
  raft::Index first_unwritten_ = 0;
  std::unique_ptr<File> file_;
  uint64_t file_size_ = 0;
  bool failing_ = false;
};

}  // namespace kdb::kv

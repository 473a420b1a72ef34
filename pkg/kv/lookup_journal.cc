#include "pkg/kv/lookup_journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::kv {
namespace {

constexpr uint8_t kBlockVersion = 1;
constexpr uint64_t kFoundBit = 1;  // of a key's hash
constexpr size_t kAnswerBytes = sizeof(uint64_t) + 1;

struct JournalEntry {
  raft::Index index = 0;
  raft::Term term = 0;
  std::string_view answers;
};

// From the front of `entries`. None: they end here.
std::optional<JournalEntry> TakeEntry(std::string_view* entries) {
  ByteReader in(*entries);
  const JournalEntry entry{
      .index = in.Varint(), .term = in.Varint(), .answers = in.LengthPrefixed()};
  if (!in.ok() || entry.answers.size() % kAnswerBytes != 0) return std::nullopt;
  *entries = in.rest();
  return entry;
}

// Up to the first block that is torn, damaged or of another version.
void AppendEntriesOf(std::string_view file, std::string* entries) {
  for (ByteReader in(file); in.Little<uint8_t>() == kBlockVersion;) {
    const auto checksum = in.Little<uint32_t>();
    const std::string_view block = in.LengthPrefixed();
    if (!in.ok() || block.empty() || Crc32c(block) != checksum) return;
    *entries += block;
  }
}

// They sort as the indexes do.
std::string JournalFileName(raft::Index first) { return fmt::format("{:016x}", first); }

absl::Status RemoveFilesBefore(FileSystem& fs, const std::string& dir, raft::Index needed) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs.List(dir));
  const std::string newest = JournalFileName(needed);
  for (size_t i = 0; i + 1 < names.size() && names[i + 1] <= newest; ++i) {
    KDB_RETURN_IF_ERROR(fs.Remove(dir + "/" + names[i]));
  }
  return absl::OkStatus();
}

}  // namespace

LookupJournal::LookupJournal(const LookupJournalOptions& options, const storage::Reader& engine,
                             FileSystem& fs, std::string dir, const SipKey& seed,
                             obs::Logger logger)
    : options_(options),
      engine_(engine),
      fs_(fs),
      dir_(std::move(dir)),
      seed_(seed),
      logger_(std::move(logger)) {
  if (const absl::Status status = Load(); !status.ok() && !absl::IsNotFound(status)) {
    logger_->warn("cannot read the look-up journal, so this start may take longer: {}",
                  status.ToString());
  }
  to_come_ = loaded_;
  std::string_view rest = loaded_;
  while (const std::optional<JournalEntry> entry = TakeEntry(&rest)) {
    last_kept_ = std::max(last_kept_, entry->index);
  }
}

absl::Status LookupJournal::Load() {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs_.List(dir_));
  for (const std::string& name : names) {
    KDB_ASSIGN_OR_RETURN(const std::string file, ReadFile(fs_, dir_ + "/" + name));
    AppendEntriesOf(file, &loaded_);
  }
  return absl::OkStatus();
}

void LookupJournal::BeginEntry(raft::Index index, raft::Term term, uint64_t keys) {
  EndEntry();
  index_ = index;
  term_ = term;
  recording_ = index > last_kept_ && keys >= options_.min_keys;
  if (!loaded_.empty()) Recall();
}

void LookupJournal::Recall() {
  if (!recalled_.empty() && !KDB_MUTANT(lookups_outlive_their_entry)) recalled_.clear();
  for (std::string_view rest = to_come_;; to_come_ = rest) {
    const std::optional<JournalEntry> entry = TakeEntry(&rest);
    if (!entry) break;
    if (entry->index > index_) return;
    if (entry->index < index_ || entry->term != term_) continue;
    for (ByteReader in(entry->answers); !in.done();) {
      const auto hash = in.Little<uint64_t>();
      const auto first_byte = in.Little<char>();
      recalled_.try_emplace(hash | kFoundBit,
                            (hash & kFoundBit) != 0 ? std::optional(first_byte) : std::nullopt);
    }
    to_come_ = rest;
    return;
  }
  to_come_ = {};
  std::string().swap(loaded_);
  recalled_.rehash(0);
}

absl::StatusOr<std::optional<char>> LookupJournal::FirstByte(std::string_view key) const {
  if (!recording_ && recalled_.empty()) return engine_.FirstByte(key);
  const uint64_t hash = SipHash24(seed_, key) | kFoundBit;
  if (const auto it = recalled_.find(hash); it != recalled_.end()) return it->second;
  KDB_ASSIGN_OR_RETURN(const std::optional<char> first_byte, engine_.FirstByte(key));
  if (recording_) {
    AppendLittle(answers_, first_byte ? hash : hash & ~kFoundBit);
    answers_ += first_byte.value_or('\0');
  }
  return first_byte;
}

void LookupJournal::EndEntry() {
  recording_ = false;
  if (answers_.empty()) return;
  if (unwritten_.empty()) first_unwritten_ = index_;
  AppendVarint(unwritten_, index_);
  AppendVarint(unwritten_, term_);
  AppendLengthPrefixed(unwritten_, answers_);
  answers_.clear();
  last_kept_ = index_;
}

void LookupJournal::Write() {
  EndEntry();
  if (unwritten_.empty() || unwritten_.size() < options_.write_bytes) return;
  const absl::Status status = WriteBlock();
  unwritten_.clear();
  if (!status.ok() && !failing_) {
    logger_->warn("cannot write the look-up journal, so a restart may take longer: {}",
                  status.ToString());
  }
  failing_ = !status.ok();
}

// After an error the next block goes to the same place.
absl::Status LookupJournal::WriteBlock() {
  if (file_ == nullptr || file_size_ >= options_.file_bytes) {
    KDB_RETURN_IF_ERROR(fs_.CreateDir(dir_));
    KDB_ASSIGN_OR_RETURN(file_, fs_.Open(dir_ + "/" + JournalFileName(first_unwritten_),
                                         OpenMode::kCreateOrTruncate));
    file_size_ = 0;
  }
  std::string block;
  AppendLittle(block, kBlockVersion);
  AppendLittle(block, Crc32c(unwritten_));
  AppendLengthPrefixed(block, unwritten_);
  KDB_RETURN_IF_ERROR(file_->WriteAt(file_size_, block));
  file_size_ += block.size();
  return absl::OkStatus();
}

void LookupJournal::Forget(raft::Index persisted) const {
  const absl::Status status = RemoveFilesBefore(fs_, dir_, persisted + 1);
  if (status.ok() || absl::IsNotFound(status)) return;
  logger_->warn("cannot remove old files of the look-up journal: {}", status.ToString());
}

}  // namespace kdb::kv

#include "pkg/wal/salvaged_log.h"

#include <algorithm>
#include <memory>

#include "fmt/format.h"
#include "pkg/base/status.h"

namespace kdb::wal {
namespace {

constexpr size_t kNewestEntries = 256;
constexpr size_t kNewestBytes = 16 << 20;

// Returns those whose header can be read, oldest first.
absl::StatusOr<std::vector<std::shared_ptr<Segment>>> OpenReadableSegments(FileSystem& fs,
                                                                           const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs.List(dir));
  std::vector<std::shared_ptr<Segment>> segments;
  for (const std::string& name : names) {
    if (!name.ends_with(".wal")) continue;
    std::string path = fmt::format("{}/{}", dir, name);
    KDB_ASSIGN_OR_RETURN(std::unique_ptr<File> file, fs.Open(path, OpenMode::kReadOnly));
    std::string bytes(kFirstRecord, '\0');
    KDB_RETURN_IF_ERROR(file->ReadAt(0, bytes.size(), bytes.data()).status());
    const absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(bytes);
    if (absl::IsDataLoss(header.status())) continue;
    KDB_RETURN_IF_ERROR(header.status());
    segments.push_back(std::make_shared<Segment>(std::move(path), std::move(file), *header));
  }
  return segments;
}

}  // namespace

absl::StatusOr<SalvagedLog> SalvagedLog::Open(FileSystem& fs, const std::string& dir,
                                              raft::Index applied, raft::Term applied_term) {
  KDB_ASSIGN_OR_RETURN(const auto segments, OpenReadableSegments(fs, dir));
  SalvagedLog log(applied, applied_term);
  KDB_ASSIGN_OR_RETURN(log.noted_, EndFile(fs, dir).Read());
  for (size_t i = 0; i < segments.size(); ++i) {
    const SegmentHeader& header = segments[i]->header;
    const bool sealed = i + 1 < segments.size() && segments[i + 1]->header.prev_id == header.id;
    log.Begin(header);
    KDB_RETURN_IF_ERROR(
        log.Scan(segments[i], sealed ? segments[i + 1]->header.prev_end : header.file_bytes));
  }
  return log;
}

// A leader of a later term than the noted one may have cut the log since.
bool SalvagedLog::lost_entries() const {
  if (!newest_.empty() && newest_.back().first > last_index()) return true;
  return noted_ && noted_->last_index > last_index() && noted_->term >= TermAt(last_index());
}

// The header names the log's last entry, which tells whether lost records have changed it.
void SalvagedLog::Begin(const SegmentHeader& header) {
  if (header.prev_index <= applied_) {
    KeepUpTo(applied_);
    contradicts_ = header.prev_index == applied_ && header.prev_term != applied_term_;
    skipped_ = false;
  } else {
    skipped_ = header.prev_index != last_index() || header.prev_term != TermAt(last_index());
  }
  NoteCommit(header.hard_state.commit);
}

// A record's checksum covers its offset, so the next whole one is found by trying every place.
absl::Status SalvagedLog::Scan(const std::shared_ptr<Segment>& segment, uint64_t end) {
  std::string buffer(std::min(end, kMaxSegmentBytes), '\0');
  KDB_ASSIGN_OR_RETURN(const size_t size, segment->file->ReadAt(0, buffer.size(), buffer.data()));
  const std::string_view bytes(buffer.data(), size);
  for (uint64_t offset = kFirstRecord; offset + kRecordHeader <= size;) {
    RecordHeader header;
    const bool parsed = segment->codec.ParseHeader(bytes.substr(offset), offset, size, &header);
    const std::string_view body =
        parsed ? bytes.substr(offset + kRecordHeader, header.body_bytes) : std::string_view();
    if (!parsed || !RecordCodec::BodyMatches(header, body)) {
      skipped_ = true;
      offset += 8;
      continue;
    }
    if (header.type == RecordType::kHardState) {
      NoteCommit(RecordCodec::DecodeHardState(header, body).commit);
    } else if (header.type == RecordType::kEntry) {
      const EntryPosition position{.term = header.term,
                                   .segment = static_cast<uint32_t>(segment->header.id),
                                   .offset = static_cast<uint32_t>(offset),
                                   .body_bytes = header.body_bytes};
      Add(header.index, {position, segment});
    }
    offset += RecordBytes(header.body_bytes);
  }
  return absl::OkStatus();
}

// After lost records, an entry counts only if the one before has its term. Then one leader has
// written both, whatever lay between them.
void SalvagedLog::Add(raft::Index index, const LocatedEntry& entry) {
  newest_.emplace_back(index, entry);
  if (newest_.size() > kNewestEntries) newest_.pop_front();
  const raft::Term term = entry.position.term;
  if (index <= applied_) {
    KeepUpTo(applied_);
    contradicts_ = index == applied_ && term != applied_term_;
    skipped_ = false;
    return;
  }
  const bool first = index == applied_ + 1;
  const bool follows = first
                           ? !contradicts_ && term >= applied_term_
                           : index <= last_index() + 1 && (!skipped_ || term == TermAt(index - 1));
  skipped_ = !follows;
  if (!follows) return;
  KeepUpTo(index - 1);
  tail_.push_back(entry);
}

void SalvagedLog::NoteCommit(raft::Index commit) {
  if (!skipped_) commit_ = std::max(commit_, std::min(commit, last_index()));
}

void SalvagedLog::KeepUpTo(raft::Index index) {
  tail_.resize(index - applied_);
  commit_ = std::min(commit_, index);
}

raft::Term SalvagedLog::TermAt(raft::Index index) const {
  return index == applied_ ? applied_term_ : tail_[index - applied_ - 1].position.term;
}

absl::StatusOr<std::vector<raft::Entry>> SalvagedLog::Read(raft::Index first,
                                                           size_t max_bytes) const {
  if (first <= applied_ || first > last_index()) {
    return absl::OutOfRangeError(fmt::format("the log has no entry {}", first));
  }
  std::vector<LocatedEntry> located;
  size_t bytes = 0;
  for (size_t i = first - applied_ - 1; i < tail_.size() && bytes <= max_bytes; ++i) {
    located.push_back(tail_[i]);
    bytes += RecordBytes(tail_[i].position.body_bytes);
  }
  return ReadEntries(first, located);
}

absl::StatusOr<std::vector<raft::Entry>> SalvagedLog::ReadNewest() const {
  std::vector<raft::Entry> entries;
  size_t bytes = 0;
  for (auto it = newest_.rbegin(); it != newest_.rend() && bytes < kNewestBytes; ++it) {
    KDB_ASSIGN_OR_RETURN(std::vector<raft::Entry> one, ReadEntries(it->first, {it->second}));
    entries.push_back(std::move(one.front()));
    bytes += it->second.position.body_bytes;
  }
  std::ranges::reverse(entries);
  return entries;
}

}  // namespace kdb::wal

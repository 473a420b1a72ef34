#include "pkg/rocks/level0.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <string>
#include <utility>

namespace kdb::rocks {
namespace {

constexpr int kAtOnce = 1;  // file
// The trigger moves in steps: every change writes a file of options.
constexpr int kStepFiles = 4;

Level0Policy::Shape ShapeOf(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData meta;
  db.GetColumnFamilyMetaData(&meta);
  Level0Policy::Shape shape;
  for (const rocksdb::SstFileMetaData& file : meta.levels.front().files) {
    if (file.being_compacted) continue;
    ++shape.files;
    shape.bytes += file.size;
  }
  const auto next = std::find_if(meta.levels.begin() + 1, meta.levels.end(),
                                 [](const auto& level) { return level.size > 0; });
  if (next != meta.levels.end()) shape.next_bytes = next->size;
  return shape;
}

}  // namespace

int Level0Policy::Trigger(const Shape& shape, const Needs& needs, uint64_t reads) {
  if (shape.files < std::exchange(files_, shape.files)) probes_ = 0;
  const int runs = shape.files + (shape.next_bytes > 0 ? 1 : 0);
  if (runs > 1) probes_ += reads * static_cast<uint64_t>(runs - 1);

  if (needs.collects_blobs) return std::min(usual_files_, kFilesCollecting);
  if (needs.short_of_room || shape.bytes == 0) return usual_files_;
  // Reads have paid for the compaction. So they never cost more than twice the best choice.
  const uint64_t cost = std::max((shape.bytes + shape.next_bytes) / kBytesPerProbe, kFewestProbes);
  if (probes_ >= cost) return kAtOnce;
  // Enough files to be half as large as the next level.
  const uint64_t files = shape.next_bytes / 2 * static_cast<uint64_t>(shape.files) / shape.bytes;
  const int bounded = static_cast<int>(std::min<uint64_t>(files, kMostFiles));
  return std::max(usual_files_, bounded / kStepFiles * kStepFiles);
}

Level0::Level0(rocksdb::DB& db, int usual_files, std::function<bool()> short_of_room)
    : db_(db), short_of_room_(std::move(short_of_room)), policy_(usual_files) {
  Adjust();
}

void Level0::NoteReads(uint64_t count) {
  const uint64_t before = reads_.fetch_add(count, std::memory_order_relaxed);
  if (before / kAdjustEveryReads == (before + count) / kAdjustEveryReads) return;
  if (thread_->Backlog() == 0) thread_->Post([this] { Adjust(); });
}

void Level0::BeforeWrite() {
  if (trigger_ == kAtOnce) Adjust();
}

void Level0::BeforeFlush(bool collects_blobs) {
  collects_blobs_ = collects_blobs;
  Adjust();
}

void Level0::Adjust() {
  MutexLock lock(mu_);
  const uint64_t reads = reads_.load(std::memory_order_relaxed);
  const Level0Policy::Needs needs = {.short_of_room = short_of_room_(),
                                     .collects_blobs = collects_blobs_};
  const int trigger =
      policy_.Trigger(ShapeOf(db_), needs, reads - std::exchange(reads_counted_, reads));
  if (trigger_.exchange(trigger) == trigger) return;
  // In force also after an error, which is that of the file that records it.
  db_.SetOptions({{"level0_file_num_compaction_trigger", std::to_string(trigger)}})
      .PermitUncheckedError();
}

}  // namespace kdb::rocks

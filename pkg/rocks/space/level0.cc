#include "pkg/rocks/space/level0.h"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <string>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/rocks/space/layout.h"

namespace kdb::rocks {
namespace {

constexpr int kAtOnce = 1;  // file
// The trigger moves in steps: every change writes a file of options.
constexpr int kStepFiles = 4;

Level0Policy::Shape ShapeOf(const Layout& layout) {
  Level0Policy::Shape shape;
  for (const Table& table : layout.levels[0]) {
    if (table.busy) continue;
    ++shape.files;
    shape.bytes += table.bytes;
  }
  shape.next_bytes = layout.BytesOf(layout.base_level);
  shape.sorted = layout.HasSortedWrites();
  return shape;
}

std::string CompressionOption(std::vector<rocksdb::CompressionType> types, bool dense) {
  if (dense && types.size() > 1) types[1] = types.back();
  std::string option;
  for (const rocksdb::CompressionType type : types) {
    std::string name;
    KDB_CHECK(rocksdb::GetStringFromCompressionType(&name, type).ok());
    option.append(option.empty() ? "" : ":").append(name);
  }
  return option;
}

uint64_t VersionOf(rocksdb::DB& db) {
  uint64_t version = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  return version;
}

}  // namespace

int Level0Policy::Trigger(const Shape& shape, const DiskRoom& room, uint64_t reads) {
  if (shape.files < std::exchange(files_, shape.files)) probes_ = 0;
  const int runs = shape.files + (shape.next_bytes > 0 ? 1 : 0);
  if (runs > 1) probes_ += reads * static_cast<uint64_t>(runs - 1);

  if (shape.bytes + shape.next_bytes > room.bytes / 3) return std::min(usual_files_, kStepFiles);
  if (room.pressure != DiskRoom::Pressure::kNone || shape.bytes == 0) return usual_files_;
  // Reads have paid for the compaction. So they never cost more than twice the best choice.
  const uint64_t cost = std::max((shape.bytes + shape.next_bytes) / kBytesPerProbe, kFewestProbes);
  if (probes_ >= cost) return kAtOnce;
  if (shape.sorted) return kMostFiles;  // the Reclaimer merges these files sooner
  // Enough files to be half as large as the next level.
  const uint64_t files = shape.next_bytes / 2 * static_cast<uint64_t>(shape.files) / shape.bytes;
  const int bounded = static_cast<int>(std::min<uint64_t>(files, kMostFiles));
  return std::max(usual_files_, bounded / kStepFiles * kStepFiles);
}

Level0::Level0(rocksdb::DB& db, const rocksdb::Options& options, MeasureRoom room)
    : db_(db),
      room_(std::move(room)),
      may_compact_(!options.disable_auto_compactions),
      other_compactions_(static_cast<uint64_t>(options.max_background_compactions - 1) *
                         options.max_compaction_bytes),
      compressions_(options.compression_per_level),
      policy_(options.level0_file_num_compaction_trigger) {
  Adjust();
}

void Level0::NoteReads(uint64_t count) {
  const uint64_t before = reads_.fetch_add(count, std::memory_order_relaxed);
  if (before / kAdjustEveryReads == (before + count) / kAdjustEveryReads) return;
  if (thread_->Backlog() == 0) thread_->Post([this] { Adjust(); });
}

void Level0::BeforeWrite() {
  if (trigger_ == kAtOnce || VersionOf(db_) != version_) Adjust();
}

void Level0::Adjust() {
  MutexLock lock(mu_);
  version_ = VersionOf(db_);
  const Layout layout = Layout::Of(db_);
  const DiskRoom room = room_();
  const Level0Policy::Shape shape = ShapeOf(layout);
  const uint64_t most = std::min(layout.LargestMerge() + other_compactions_, layout.table_bytes());
  const bool automatic = may_compact_ && most <= room.bytes / 2;
  // RocksDB's own limits on the files hold only with automatic compactions.
  crowded_ =
      may_compact_ && !automatic &&
      shape.files >=
          (shape.bytes + shape.next_bytes > room.bytes / 2 ? kStepFiles : Level0Policy::kMostFiles);
  const uint64_t reads = reads_.load(std::memory_order_relaxed);
  const int trigger = policy_.Trigger(shape, room, reads - std::exchange(reads_counted_, reads));
  // The base level gets the final compression while its tables lack the room to grow.
  const bool dense = most > room.bytes / 4;
  if (trigger == trigger_ && automatic == automatic_ && dense == dense_) return;
  dense_ = dense;
  trigger_ = trigger;
  automatic_ = automatic;
  // The options take effect even if the file that records them cannot be written.
  db_.SetOptions({{"level0_file_num_compaction_trigger", std::to_string(trigger)},
                  {"compression_per_level", CompressionOption(compressions_, dense)},
                  {"disable_auto_compactions", automatic ? "false" : "true"}})
      .PermitUncheckedError();
}

}  // namespace kdb::rocks

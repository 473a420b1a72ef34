#include "pkg/kv/load/load_meter.h"

#include <algorithm>
#include <iterator>

#include "pkg/base/random.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/shard/database.h"

namespace kdb::kv {

static_assert(storage::kSlotPartitions == shard::kSlots &&
              storage::kDatabaseStride == shard::kSlotsBetweenDatabases);

OpTimer::OpTimer(LoadMeter* meter)
    : meter_(meter), seed_(meter == nullptr ? 0 : meter->batches_++ << 20) {}

void OpTimer::Start() {
  if (meter_ == nullptr) return;
  Random random(++seed_);
  weight_ = meter_->sampler_.Draw(random);
  if (weight_ != 0) began_ns_ = meter_->clock_.ThreadCpu().count();
}

void OpTimer::Charge(const wire::Op& op) {
  // One rare, slow op must not make its slot look busy for minutes.
  constexpr Clock::Duration kMostPerSample = std::chrono::seconds(1);
  const Clock::Duration time = meter_->clock_.ThreadCpu() - Clock::Duration(began_ns_);
  meter_->Add(op, std::max(time, std::min(time * weight_, kMostPerSample)));
}

void LoadMeter::Add(const wire::Op& op, Clock::Duration time) {
  // A move must not make its slots look busy.
  if (!op.commands.empty() && op.commands[0][0] == redis::kKdbImport.name) return;
  for (const shard::Slot slot : op.slots) {
    const uint8_t database = shard::DatabaseIn(slot);
    const bool uses_it = std::ranges::find(op.databases, database) != op.databases.end();
    nanoseconds_[storage::PartitionAt(slot, uses_it ? database : 0)] +=
        time.count() / std::ssize(op.slots);
  }
}

PartitionTimes LoadMeter::Take() {
  sampler_.Relax();
  PartitionTimes times = {};
  for (size_t i = 0; i < times.size(); ++i) times[i] = Clock::Duration(nanoseconds_[i].exchange(0));
  return times;
}

void LoadMeter::Restart() {
  sampler_.Restart();
  for (auto& time : nanoseconds_) time = 0;
}

}  // namespace kdb::kv

// Turns the groups' reports into a weight for every slot.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "pkg/balance/weights.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

// A group's load is known this long after a move or a change of its leader.
inline constexpr std::chrono::milliseconds kSettleTime = std::chrono::minutes(1);

struct ReportedWeights {
  balance::SlotWeights slots{};
  bool complete = true;  // every owner has reported weights, however long ago
  std::string doubt;     // for people; empty: all reports are fresh and settled
};

// A slot counts only as its owner reports it.
ReportedWeights WeightsOf(const shard::SlotGroups& owners,
                          std::span<const metapb::GroupUsage> reports,
                          std::chrono::milliseconds settle);

// True if every owner has measured its present slots within `age`, or cannot measure.
bool MeasuredWithin(const shard::SlotGroups& owners, std::span<const metapb::GroupUsage> reports,
                    std::chrono::milliseconds age);

// A group may fill half of the space below disk-warn: new records are in its log, too.
// Groups without room are absent.
std::map<uint64_t, double> RoomByGroup(std::span<const metapb::GroupUsage> reports);

// The database that has most of the slot's bytes or load.
uint32_t MainDatabaseOf(shard::Slot slot, const balance::Weight& measured,
                        std::span<const metapb::GroupUsage> reports);

}  // namespace kdb::meta

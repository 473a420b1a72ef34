// Makes a group's report from the weights that a test has chosen.
#pragma once

#include <cstdint>

#include "pkg/balance/relief.h"
#include "pkg/balance/weights.h"
#include "pkg/shard/database.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

inline metapb::GroupWeight ReportedWeightOf(const balance::SlotWeights& weights,
                                            const shard::SlotGroups& owners, uint64_t gid) {
  const auto fill = [](const balance::Weight& weight, metapb::Weight* out) {
    out->set_bytes(static_cast<uint64_t>(weight.bytes));
    out->set_load_us(static_cast<uint64_t>(weight.load));
    out->set_keys(static_cast<uint64_t>(weight.keys));
  };
  metapb::GroupWeight report;
  report.set_settled_ms(3'600'000);
  balance::Weight rest;
  for (shard::Slot slot :
       balance::HeaviestFirst(balance::SharesOf(weights), balance::SlotsOwnedBy(owners, gid))) {
    report.set_slots(report.slots() + 1);
    if (report.heavy_size() == 32) {
      rest += weights[slot];
      continue;
    }
    metapb::SlotWeight& heavy = *report.add_heavy();
    heavy.set_slot(slot);
    fill(weights[slot], heavy.mutable_weight());
    if (shard::DatabaseIn(slot) == 0) continue;
    metapb::DatabaseWeight& database = *report.add_databases();
    database.set_database(shard::DatabaseIn(slot));
    *database.mutable_weight() = heavy.weight();
  }
  fill(rest, report.mutable_rest());
  return report;
}

}  // namespace kdb::meta

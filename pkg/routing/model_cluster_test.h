// For tests: three model groups whose slots move, and the catalogs that tell a router about it.
#pragma once

#include <array>
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/routing/model_shard_test.h"
#include "pkg/routing/router.h"

namespace kdb::routing {

class ModelCluster {
 public:
  static constexpr uint64_t kGroups = 3;
  static constexpr uint64_t kLongestFreezeMs = 20;

  // Groups 1 and 2 own half of the slots each. With `late_catalogs`, many catalogs never come.
  ModelCluster(testing::SimLoop& loop, ModelLinks& links, Router& router, bool late_catalogs)
      : loop_(loop), router_(router), late_catalogs_(late_catalogs) {
    for (uint64_t gid = 1; gid <= kGroups; ++gid) groups_.push_back(&links.Add(gid, Members(gid)));
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      owners_[slot] = {.gid = slot < shard::kSlots / 2 ? 1u : 2u, .epoch = 1};
      OwnerOf(slot).Own(slot);
    }
    router_.SetCatalog(Table());
  }

  ModelGroup& group(uint64_t gid) { return *groups_[gid - 1]; }
  ModelGroup& OwnerOf(shard::Slot slot) { return group(owners_[slot].gid); }
  bool retired() const { return retired_; }

  // Moves the slot to a random group, or gives up after the freeze.
  void MoveAnywhere(shard::Slot slot) {
    const uint64_t to = 1 + loop_.random().Uniform(kGroups);
    if (to == owners_[slot].gid || (leaving_ && to == kLeaver) || moving_.contains(slot)) return;
    Move({slot}, to, /*cancelled=*/loop_.random().OneIn(3));
  }

  // Empties a group, and retires it when it has no sessions, or after a while.
  void ScaleIn() {
    if (std::exchange(leaving_, true)) return;
    Drain(/*patience=*/20);
  }

 private:
  static constexpr uint64_t kLeaver = 2;

  static std::vector<std::string> Members(uint64_t gid) {
    const std::string name = std::to_string(gid);
    return {name + "a", name + "b", name + "c"};
  }
  std::chrono::milliseconds UpTo(uint64_t ms) {
    return std::chrono::milliseconds(loop_.random().Uniform(ms));
  }

  void Move(const std::vector<shard::Slot>& slots, uint64_t to, bool cancelled) {
    ModelGroup& from = OwnerOf(slots.front());
    moving_.insert(slots.begin(), slots.end());
    for (shard::Slot slot : slots) from.Freeze(slot);
    loop_.After(UpTo(kLongestFreezeMs), [this, slots, to, cancelled, &from] {
      if (cancelled) return Serve(slots);
      ++epoch_;
      for (shard::Slot slot : slots) {
        from.HandOver(slot, group(to), epoch_);
        owners_[slot] = {.gid = to, .epoch = epoch_};
      }
      loop_.After(UpTo(3), [this, slots] { Serve(slots); });
    });
  }

  void Serve(const std::vector<shard::Slot>& slots) {
    for (shard::Slot slot : slots) {
      OwnerOf(slot).Own(slot);
      moving_.erase(slot);
    }
    if (!late_catalogs_ || loop_.random().OneIn(3)) Publish();
  }

  void Drain(int patience) {
    std::vector<shard::Slot> slots;
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (owners_[slot].gid == kLeaver && !moving_.contains(slot)) slots.push_back(slot);
    }
    if (!slots.empty()) {
      Move(slots, 1, /*cancelled=*/false);
    } else if (moving_.empty()) {
      Publish();
      if (group(kLeaver).sessions() == 0 || --patience == 0) return Retire();
    }
    loop_.After(std::chrono::milliseconds(30), [this, patience] { Drain(patience); });
  }

  void Retire() {
    retired_ = true;
    Publish();
    loop_.After(std::chrono::milliseconds(10), [this] { group(kLeaver).ShutDown(); });
  }

  void Publish() {
    loop_.After(UpTo(late_catalogs_ ? 200 : 5),
                [this, table = Table()] { router_.SetCatalog(table); });
  }

  std::shared_ptr<const shard::SlotTable> Table() {
    catalog::Catalog catalog;
    catalog.set_version(++version_);
    for (uint64_t gid = 1; gid <= kGroups; ++gid) {
      if (retired_ && gid == kLeaver) {
        catalog.add_retired(gid);
        continue;
      }
      catalog::Group& listed = *catalog.add_groups();
      listed.set_gid(gid);
      for (const std::string& address : Members(gid)) {
        catalog::Member& member = *listed.add_members();
        member.set_id(static_cast<uint64_t>(listed.members_size()));
        member.set_address(address);
      }
      listed.set_leader(1);
    }
    for (const catalog::SlotRange& range : shard::ToRanges(owners_)) *catalog.add_slots() = range;
    return *shard::SlotTable::Build(std::move(catalog));
  }

  testing::SimLoop& loop_;
  Router& router_;
  const bool late_catalogs_;
  std::vector<ModelGroup*> groups_;
  std::array<shard::SlotOwner, shard::kSlots> owners_;
  std::set<shard::Slot> moving_;
  uint64_t epoch_ = 1;
  uint64_t version_ = 0;
  bool leaving_ = false;
  bool retired_ = false;
};

}  // namespace kdb::routing

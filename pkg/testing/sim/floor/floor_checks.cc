#include "pkg/testing/sim/floor/floor_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "pkg/kv/entry.h"
#include "pkg/meta/catalog_state.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_name.h"
#include "pkg/testing/sim/floor/old_cluster.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {
namespace {

bool RaisesMetaTo(uint32_t version, std::string_view data) {
  metalog::Command command;
  command.mutable_raise_level()->set_level(version);
  return data == meta::EncodeCommand(std::move(command)).view();
}

// A new cluster may skip the floor.
bool RaisesToFloor(uint64_t gid, std::string_view data) {
  if (gid == 0) {
    return RaisesMetaTo(shard::kFloor.meta, data) || RaisesMetaTo(shard::kFinalized.meta, data);
  }
  const kv::DecodedEntry entry = kv::DecodeEntry(data).value();
  return entry.kind == kv::EntryKind::kRaiseLevel &&
         shard::Supports(gid, kv::DecodeRaiseLevel(entry.body).value(), shard::kFloor);
}

}  // namespace

void CheckProposals(World& world, testing::EndpointId sender, uint64_t gid, uint32_t version,
                    const raft::Message& message) {
  if (shard::Supports(gid, version, shard::kFloor)) return;
  for (const raft::Entry& entry : message.entries) {
    const std::string_view data = entry.data.view();
    if (entry.term != message.term || entry.type != raft::EntryType::kNormal || data.empty()) {
      continue;
    }
    if (!RaisesToFloor(gid, data)) {
      world.Problem(fmt::format("the leader of {} proposes entry {} below the floor, at version {}",
                                shard::GroupName(gid), entry.index, version));
    } else if (world.old_cluster != nullptr) {
      world.old_cluster->OnRaise(gid, sender);
    }
  }
}

void CheckAnswer(World& world, const SimServer& server, absl::FunctionRef<bool()> served) {
  if (!server.running()) return;  // nobody hears the answers of a process that ends
  const uint64_t gid = server.member()->self().gid;
  const uint32_t version = server.member()->feature_version();
  if (shard::Supports(gid, version, shard::kFloor)) return;
  if (served()) {
    world.Problem(
        fmt::format("{} serves below the floor, at version {}", shard::GroupName(gid), version));
  } else if (world.old_cluster != nullptr && server.leads()) {
    world.old_cluster->NoteRefusal();
  }
}

void CheckDelivery(World& world, const raftpb::Hello& hello,
                   const member::MemberIdentity& receiver) {
  const uint32_t oldest = std::min(hello.apply_level(), receiver.apply_level);
  if (shard::Supports(receiver.gid, oldest, shard::kFloor)) return;
  world.Problem(fmt::format("an old member takes part in {}: it supports only version {}",
                            shard::GroupName(receiver.gid), oldest));
}

}  // namespace kdb::sim

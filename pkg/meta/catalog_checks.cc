#include "pkg/meta/catalog_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/shard/group_name.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/rescues.h"
#include "pkg/shard/slot.h"

namespace kdb::meta {

absl::Status CheckAddresses(const std::vector<std::string>& addresses, size_t max) {
  if (addresses.size() > max) {
    return absl::InvalidArgumentError(
        fmt::format("a group has 1 to {} servers, not {}", max, addresses.size()));
  }
  std::set<std::string_view> seen;
  for (const std::string& address : addresses) {
    KDB_RETURN_IF_ERROR(CheckPeerAddress(address));
    if (!seen.insert(address).second) {
      return absl::InvalidArgumentError(fmt::format("server {} is named twice", address));
    }
    if (IsLoopback(address) != IsLoopback(addresses[0])) {
      return absl::InvalidArgumentError(
          fmt::format("{} and {}: other hosts cannot reach a loopback address; use addresses at "
                      "which the servers can reach each other",
                      addresses[0], address));
    }
  }
  return absl::OkStatus();
}

absl::Status NoSuchGroup(const catalog::Catalog& catalog, uint64_t gid) {
  if (std::binary_search(catalog.retired().begin(), catalog.retired().end(), gid)) {
    return absl::NotFoundError(fmt::format("there is no group {}: it has left the cluster", gid));
  }
  std::vector<uint64_t> known;
  for (const catalog::Group& group : catalog.groups()) known.push_back(group.gid());
  return absl::NotFoundError(
      known.empty()
          ? fmt::format("there is no group {}: no group was registered yet", gid)
          : fmt::format("there is no group {}: the groups are {}", gid, fmt::join(known, ",")));
}

absl::Status CheckBorn(const catalog::Catalog& catalog, uint64_t gid) {
  if (gid == 0) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(CheckNotAbandoned(catalog, gid));
  for (const catalog::Group& group : catalog.groups()) {
    if (group.gid() != gid) continue;
    if (group.state() != catalog::Group::REGISTERED) return absl::OkStatus();
    return absl::FailedPreconditionError(fmt::format(
        "group {} is registered but has not joined, so it has no members yet: join it first", gid));
  }
  return NoSuchGroup(catalog, gid);
}

absl::Status CheckJoined(const catalog::Catalog& catalog, uint64_t gid) {
  KDB_RETURN_IF_ERROR(CheckNotAbandoned(catalog, gid));
  for (const catalog::Group& group : catalog.groups()) {
    if (group.gid() != gid) continue;
    if (shard::HasJoined(group)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        fmt::format("group {} has not joined the cluster: join it first", gid));
  }
  return NoSuchGroup(catalog, gid);
}

absl::Status CheckNotLeaving(const catalog::Group& group) {
  if (group.state() != catalog::Group::LEAVING) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("group {} is leaving the cluster: to keep it, list it in kdbctl rebalance "
                  "--groups; nothing was changed",
                  group.gid()));
}

absl::Status CheckNotAbandoned(const catalog::Catalog& catalog, uint64_t gid) {
  if (!shard::IsAbandoned(catalog, gid)) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "group {} was abandoned by a rescue, and never serves again; nothing was changed", gid));
}

absl::Status CheckNoRescue(const catalog::Catalog& catalog) {
  if (!catalog.has_rescue()) return absl::OkStatus();
  std::vector<uint64_t> lost;
  for (const catalog::LostGroup& group : catalog.rescue().groups()) lost.push_back(group.gid());
  return absl::FailedPreconditionError(
      fmt::format("a rescue is under way: finish it first, with kdbctl rescue {}; nothing was "
                  "changed",
                  fmt::join(lost, ",")));
}

absl::Status CheckSlots(const google::protobuf::RepeatedField<uint32_t>& slots) {
  if (slots.empty()) return absl::InvalidArgumentError("no slots were given");
  for (uint32_t slot : slots) {
    if (slot < shard::kSlots) continue;
    return absl::InvalidArgumentError(
        fmt::format("slot {} is out of range (0-{})", slot, shard::kSlots - 1));
  }
  return absl::OkStatus();
}

absl::Status CheckMember(const catalog::Group& group, uint64_t id) {
  std::vector<uint64_t> ids;
  for (const catalog::Member& member : group.members()) ids.push_back(member.id());
  if (std::find(ids.begin(), ids.end(), id) != ids.end()) return absl::OkStatus();
  return absl::NotFoundError(fmt::format("{} has no member {}: its members are {}",
                                         shard::GroupName(group.gid()), id, fmt::join(ids, ",")));
}

}  // namespace kdb::meta

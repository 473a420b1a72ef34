// What calls and log entries alike ask of the catalog before they change it, and the words of their
// refusals: they name what there is instead.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "proto/catalog.pb.h"

namespace kdb::meta {

// INVALID_ARGUMENT: more than `max`, one that is named twice, not host:port of a server, or one
// that only some of them could reach. Before any of them is called: each costs a connection.
absl::Status CheckAddresses(const std::vector<std::string>& addresses, size_t max);

// NOT_FOUND.
absl::Status NoSuchGroup(const catalog::Catalog& catalog, uint64_t gid);

// OK: the group (0: meta) has members. NOT_FOUND: there is none; FAILED_PRECONDITION: it is only
// registered, or abandoned.
absl::Status CheckBorn(const catalog::Catalog& catalog, uint64_t gid);

// NOT_FOUND: there is no such group. FAILED_PRECONDITION: it has not joined yet, or is abandoned.
absl::Status CheckJoined(const catalog::Catalog& catalog, uint64_t gid);
// FAILED_PRECONDITION says how to take the group back.
absl::Status CheckNotLeaving(const catalog::Group& group);
absl::Status CheckNotAbandoned(const catalog::Catalog& catalog, uint64_t gid);
// FAILED_PRECONDITION while a rescue is under way: it may need any group's records.
absl::Status CheckNoRescue(const catalog::Catalog& catalog);

// INVALID_ARGUMENT: the list is empty, or a slot is out of range.
absl::Status CheckSlots(const google::protobuf::RepeatedField<uint32_t>& slots);

// NOT_FOUND: the group has no such member.
absl::Status CheckMember(const catalog::Group& group, uint64_t id);

}  // namespace kdb::meta

// Deletes the pages of trees. Large parts become garbage records, which the logged expiry step
// works off. So deleting a huge key costs a command as little as a small one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/keyspace/page.h"

namespace kdb::exec {

struct Garbage {
  uint64_t generation = 0;
  std::vector<Subtree> subtrees = {};
};
std::string EncodeGarbage(const Garbage& garbage);
// False: the bytes are damaged.
bool DecodeGarbage(std::string_view bytes, Garbage* garbage);

// Deletes a few leaves at once, and leaves anything more for CollectGarbage.
absl::Status Discard(Environment& env, Partition partition, const Garbage& garbage);
// Adds an encoded garbage record to those of the partition.
absl::Status PushGarbage(storage::Overlay& writer, Partition partition, std::string_view record);
// Discards all pages below a head's root.
absl::Status DiscardTree(Environment& env, Partition partition, std::string_view payload);

// Tells `bounds` if the slot has garbage or open copies: after a start, and when it becomes owned.
absl::Status LookForGarbage(const storage::Reader& reader, shard::Slot slot, ExpiryBounds& bounds);
// Deletes about `pages` pages of owned slots, without reading leaves. True: there may be more.
absl::StatusOr<bool> CollectGarbage(Environment& env, size_t pages);

}  // namespace kdb::exec

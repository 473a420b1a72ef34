// Converts collections to and from the payloads of DUMP and RESTORE (pkg/rdb).
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/exec/call.h"
#include "pkg/exec/types/collection.h"
#include "pkg/rdb/payload.h"

namespace kdb::exec {

// Both functions work on the command's key. They may throw an Interruption.

// `type` is that of the key, which exists. The payload counts against op-memory.
absl::StatusOr<std::string> DumpCollection(Call& call, Type type);

// Returns a collection with the payload's elements, for the caller to save. If `appends`, it also
// has those that the key has now. The payload is no string.
absl::StatusOr<std::unique_ptr<Collection>> RestoreCollection(Call& call,
                                                              const rdb::Payload& payload,
                                                              bool appends);

}  // namespace kdb::exec

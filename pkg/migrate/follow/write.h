// Turns a command of the replication stream into a write for the target.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/migrate/follow/mark.h"
#include "pkg/migrate/follow/peer.h"

namespace kdb::migrate::follow {

struct Write {
  enum class Kind : uint8_t {
    kPlain,
    kStepwise,  // outside a transaction, one group takes it at any size
    kLibrary,   // no transaction can hold it, but a repeat does no harm
    kFlush,     // it becomes deletions, which spare the marks and the other sources' keys
  };

  Kind kind = Kind::kPlain;
  uint8_t database = 0;
  int64_t offset = 0;  // of its end
  Lanes lanes;
  redis::DatabaseSet databases;  // of its keys, or those that it flushes
  std::string_view slots;  // for kFlush: those of its source in a Redis Cluster, as in SourceState
  std::string request;
  size_t commands = 1;  // in `request`
  uint64_t cost = 0;    // for the target, in bytes
};

// Ends a batch of writes.
inline constexpr uint64_t kBatchCost = 2 << 20;

// Ignores case. `names` are in lower case.
bool IsAnyOf(std::string_view word, Words names);

// Whether the command changes nothing that an import keeps, as PING and PUBLISH do.
bool ChangesNoData(Args args);
// For all other commands except SELECT. DATA_LOSS names one that cannot be followed.
absl::StatusOr<Write> WriteOf(Args args, int64_t database, int64_t offset);
// The same, but MSET, DEL and UNLINK become one write for each lane, so that they cross no groups.
// Returns the added cost.
absl::StatusOr<uint64_t> AppendWrites(Args args, int64_t database, int64_t offset,
                                      std::vector<Write>& writes);

// Returns the command's name and first key, for a message.
std::string NameCommand(Args args, int64_t database);
// The same for an encoded command, of which the start is enough.
std::string NameRequest(std::string_view request, int64_t database);

}  // namespace kdb::migrate::follow

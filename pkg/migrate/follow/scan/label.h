// The marks of an import by SCAN have a label in the place of a replication id.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "pkg/migrate/follow/mark.h"

namespace kdb::migrate::follow {

struct Label {
  // Returns nothing for the mark of an import with PSYNC.
  static std::optional<Label> Of(const Mark& mark);

  bool takes_all() const { return chosen < 0; }
  std::string text() const;

  int64_t chosen = -1;   // the source's database, if --db has chosen it
  uint32_t servers = 0;  // a checksum of the primaries' run ids and former replication ids
};

}  // namespace kdb::migrate::follow

// What LASTSAVE and INFO say about RDB files. A full backup takes their place.
#pragma once

#include <cstdint>
#include <optional>

#include "pkg/base/mutex.h"
#include "proto/catalog.pb.h"

namespace kdb::proxy {

// Thread-safe.
class LastSave {
 public:
  struct Fields {
    int64_t time_s = 0;   // Unix time
    int64_t took_s = -1;  // -1: there was no backup
    uint64_t count = 0;
    bool failed = false;
  };

  // Takes each new catalog. `now_ms` is the wall time, here and below.
  void Follow(const catalog::Catalog& catalog, int64_t now_ms);
  // Without a backup, the time is that of the first catalog, as a Redis reports its start. Before
  // that catalog it is the present, so that no alert fires falsely.
  Fields Get(int64_t now_ms) const;

 private:
  mutable Mutex mu_;
  catalog::Backups backups_ ABSL_GUARDED_BY(mu_);
  std::optional<int64_t> noted_since_ms_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::proxy

// Keeps the copy of a sole meta server from serving the original's catalog once `kdbctl member
// update` has given it an address. Only kv servers that were pointed at that address report there,
// and each report brings a group's present addresses. So the catalog is served after all groups
// have reported. pkg/member/README.md has the other cases.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "pkg/base/mutex.h"
#include "pkg/env/file_system.h"
#include "pkg/obs/log.h"
#include "proto/catalog.pb.h"

namespace kdb::meta {

// Thread-safe.
class Relocation {
 public:
  // Resumes the relocation that the data directory `dir` records. `fs` outlives it.
  Relocation(FileSystem& fs, const std::string& dir, obs::Logger logger);

  // Call it before an address changes. Durable on return. After End it does nothing.
  absl::Status Begin();
  // The catalog has the members that this group's leader has reported.
  void NoteReport(uint64_t gid);
  // The server's address is proven.
  void End();

  bool under_way() const;
  // UNAVAILABLE: names the groups that have not reported yet, and the ways out.
  absl::Status CheckReports(const catalog::Catalog& catalog) const;

 private:
  FileSystem& fs_;
  const std::string path_;
  const obs::Logger logger_;

  mutable Mutex mu_;
  bool begun_ ABSL_GUARDED_BY(mu_);
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  std::set<uint64_t> reported_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta

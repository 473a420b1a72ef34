// Keeps a source from beginning an import that the catalog has ended. Replicas have different
// catalogs, so the leader decides before the log.
#pragma once

#include <string>
#include <string_view>

#include "pkg/base/mutex.h"
#include "pkg/wire/import.h"
#include "proto/catalog.pb.h"

namespace kdb::server {

// Thread-safe.
class ImportGate {
 public:
  // Older versions are ignored.
  void Follow(const catalog::Catalog& catalog);

  // Rewrites an encoded wire::Batch so that apply answers STALE to each `begin` whose move has
  // ended or comes from an abandoned group. False: there is none, and *rewritten is not touched. Of
  // a client's batch it reads only the first command's name.
  bool RefuseLateBegins(std::string_view batch, std::string* rewritten) const;

 private:
  bool IsLate(const wire::Import& begin) const;

  mutable Mutex mu_;
  catalog::Catalog catalog_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::server

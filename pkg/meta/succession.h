// Ends a meta server whose group was replaced by a recovery (FORMAT.md).
#pragma once

#include <memory>
#include <string>

#include "pkg/base/mutex.h"
#include "pkg/env/file_system.h"
#include "pkg/meta/state_hub.h"
#include "pkg/obs/log.h"
#include "pkg/rpc/gossip.h"
#include "proto/catalog.pb.h"

namespace kdb::meta {

// Whether `other` proves that a recovery has replaced the group of the server with the directory
// `uuid`, which has applied `own`. It is never true for a server that `other`'s group still has.
bool IsSuccessor(const catalog::Catalog& other, const catalog::Catalog& own,
                 const std::string& uuid);

// Thread-safe, but only one call of Resume or Take may run at a time.
class Succession {
 public:
  // `fs` and `hub` outlive it. `dir` is the data directory, and `uuid` its identity.
  Succession(FileSystem& fs, const std::string& dir, std::string uuid, StateHub& hub,
             obs::Logger logger);

  // Call it before the server listens, if the directory is fenced. Stops the hub.
  void Resume();
  // Takes the catalog of GossipHost::on_catalog. If it is a successor's, this stops the hub and
  // returns true: the caller must then fence the member.
  [[nodiscard]] bool Take(const catalog::Catalog& catalog);
  // An ended server passes its successor's catalog on.
  rpc::Knowledge knowledge() const;

 private:
  std::shared_ptr<const catalog::Catalog> successor() const;
  void End(const catalog::Catalog& successor);

  FileSystem& fs_;
  const std::string path_;
  const std::string uuid_;
  StateHub& hub_;
  const obs::Logger logger_;

  mutable Mutex mu_;
  // Shared with the callers of knowledge().
  std::shared_ptr<const catalog::Catalog> successor_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta

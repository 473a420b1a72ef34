// Answers a rescue's calls to a kv server (proto/rescue.proto). It has no gRPC in it:
// copies_service.h and the simulation call it alike.
//
// To fence a member, stop it, call datadir::Abandon, and start it again. A replica that starts on
// such a directory applies what it knew to be committed, and takes no part in its group.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/datadir/identity.h"
#include "pkg/env/file_system.h"
#include "proto/catalog.pb.h"
#include "proto/rescue.pb.h"

namespace kdb::server {

class KvReplica;

// Thread-safe.
class CopySource {
 public:
  // `fs` outlives it. `dir` is the data directory.
  CopySource(FileSystem& fs, std::string dir, uint64_t disk_warn_percent)
      : fs_(fs), dir_(std::move(dir)), disk_warn_percent_(disk_warn_percent) {}

  // `replica` is null unless a member runs. Errors are those of the disk.
  absl::StatusOr<rescuepb::ServerState> Inspect(const datadir::Identity& identity,
                                                KvReplica* replica) const;

  // UNAVAILABLE: the server is passive, or of another cluster or group.
  static absl::Status CheckFence(const rescuepb::FenceRequest& request,
                                 const datadir::Identity& identity);
  // Whether the catalog has abandoned this server's group. Ask with the cached catalog before the
  // member starts, and with every later one.
  static bool MustFence(const catalog::Catalog& catalog, const datadir::Identity& identity);
  // FAILED_PRECONDITION: the catalog has abandoned the certificate's group.
  static absl::Status CheckBirth(const catalog::Catalog& catalog,
                                 const catalog::BirthCertificate& certificate);

 private:
  FileSystem& fs_;
  const std::string dir_;
  const uint64_t disk_warn_percent_;
};

}  // namespace kdb::server

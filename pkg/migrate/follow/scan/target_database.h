// One database of the target that an import by SCAN writes to.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/migrate/follow/cutover/clients.h"
#include "pkg/migrate/follow/ledger.h"
#include "pkg/migrate/follow/scan/label.h"
#include "pkg/migrate/follow/start.h"
#include "pkg/migrate/import/command_sink.h"
#include "pkg/migrate/import/evictions.h"

namespace kdb::migrate::follow {

// Its marks show that all of its keys belong to the import. Their offset is the time of the last
// write, in microseconds. Not thread-safe.
class TargetDatabase {
 public:
  TargetDatabase(const Start& start, uint64_t source, uint8_t number);

  uint8_t number() const { return ledger_.home(); }
  bool is_claimed() const { return is_claimed_; }
  // The primaries that the keys come from.
  uint32_t servers() const { return label_.servers; }
  void set_servers(uint32_t servers) { label_.servers = servers; }

  // Fails unless the database is empty, or has an import that this run may resume or restart. It
  // changes nothing. Returns whether there is such an import.
  absl::StatusOr<bool> Examine();
  // Takes over or empties the import that Examine has found.
  absl::Status Adopt();
  absl::Status Claim();
  // Claims the database if necessary. `load` begins with database 0 selected.
  absl::Status Write(absl::FunctionRef<absl::Status(CommandSink&)> load);
  // Renews the marks now and then.
  absl::Status KeepClaim();
  // Fails if another client writes here, or if the database has evicted keys.
  absl::Status RequireUndisturbed();
  // Leaves out the marks if the database is claimed.
  absl::StatusOr<int64_t> CountKeys();
  // Checks that the marks are still there, and deletes them.
  absl::Status Release();

 private:
  absl::Status RequireEmpty();
  absl::Status RequireResumable(const std::vector<Mark>& marks) const;
  absl::Status RequireNoEviction();
  int64_t NowMicros() const { return runtime_.clock().WallMillis() * 1000; }

  const Options& options_;
  Runtime& runtime_;
  const uint32_t source_checksum_;  // of its address
  Ledger ledger_;
  Peer peer_;
  OtherWriters other_writers_{runtime_, options_, ledger_.home()};
  Label label_;
  int64_t offset_ = 0;
  bool is_claimed_ = false;
  std::optional<Evictions> evictions_;  // at the first look
  SteadyTime next_renewal_;
};

// By the source's number.
using TargetDatabases = std::map<uint64_t, TargetDatabase>;

}  // namespace kdb::migrate::follow

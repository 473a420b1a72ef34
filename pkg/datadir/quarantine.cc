#include "pkg/datadir/quarantine.h"

#include <fmt/format.h>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/env/sealed_file.h"

namespace kdb::datadir {
namespace {

constexpr uint8_t kMarkVersion = 1;

std::string PathIn(const std::string& dir) { return dir + "/quarantine"; }

}  // namespace

absl::Status Quarantine(FileSystem& fs, const std::string& dir, const absl::Status& why) {
  KDB_ASSIGN_OR_RETURN(bool already, fs.Exists(PathIn(dir)));
  if (already) return absl::OkStatus();
  return WriteSealed(fs, PathIn(dir), kMarkVersion, std::string(why.message()));
}

absl::Status CheckNotQuarantined(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(bool quarantined, fs.Exists(PathIn(dir)));
  if (!quarantined) return absl::OkStatus();
  absl::StatusOr<std::string> why = ReadSealed(fs, PathIn(dir), kMarkVersion);
  return absl::DataLossError(
      fmt::format("directory {} is in quarantine: {}. This replica does not serve, because its "
                  "data cannot be trusted. If the group has a leader, {}. Keep this server running "
                  "until the group is healthy: it may still be needed to vote, or for a rescue",
                  dir, why.ok() ? *why : "the reason cannot be read", kReplaceMember));
}

}  // namespace kdb::datadir

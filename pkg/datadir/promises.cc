#include "pkg/datadir/promises.h"

#include "pkg/datadir/marker.h"

namespace kdb::datadir {
namespace {

std::string PromisesIn(const std::string& dir) { return dir + "/promises"; }

}  // namespace

absl::Status NotePromises(FileSystem& fs, const std::string& dir) {
  return WriteMarker(fs, dir, PromisesIn(dir));
}

absl::StatusOr<bool> MayHavePromised(FileSystem& fs, const std::string& dir) {
  return fs.Exists(PromisesIn(dir));
}

}  // namespace kdb::datadir

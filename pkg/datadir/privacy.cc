#include "pkg/datadir/privacy.h"

#include <fmt/format.h>

#include <filesystem>
#include <set>
#include <system_error>

#include "pkg/datadir/paths.h"
#include "pkg/env/private_files.h"

namespace kdb::datadir {
namespace {

// A data directory such as /var/lib or a home must stay open for its other uses.
bool HasOtherFolders(const std::string& dir, const std::set<std::string>& own) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(dir, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (name == "lost+found" || own.contains(fmt::format("{}/{}", dir, name))) continue;
    if (entry->is_directory(error) || error) return true;
  }
  return static_cast<bool>(error);
}

}  // namespace

absl::Status CloseToOtherUsers(const std::string& dir) {
  const Paths paths{dir};
  const std::set<std::string> parts = {paths.log(),     paths.state(),    paths.catalog(),
                                       paths.lookups(), paths.incoming(), paths.replaced(),
                                       paths.copies()};
  absl::Status status = HasOtherFolders(dir, parts) ? absl::OkStatus() : MakePrivate(dir);
  for (const std::string& part : parts) status.Update(MakePrivate(part));
  return status;
}

}  // namespace kdb::datadir

// Chooses the directory of a standalone in a container, so that its data is on the user's volume.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/env/file_system.h"

namespace kdb::ctl {

struct Mount {
  std::string path;
  bool writable = true;
  // False for the container's root and for anonymous volumes: a new container gets new ones.
  bool given_by_user = true;
  bool in_memory = false;
};

// Takes the text of /proc/self/mountinfo.
std::vector<Mount> ParseMounts(std::string_view mountinfo);

// `dir` is the absolute path that the settings name. If that is kImageDataDir and the user has
// mounted no disk there, a volume at the path of another image of Redis takes its place.
// FAILED_PRECONDITION: new data would miss a volume that seems meant for it, or the data that is
// there. A directory that already has a standalone is never refused. Appends to `notes` what the
// user should know.
absl::StatusOr<std::string> ChooseDataDir(FileSystem& fs, const std::vector<Mount>& mounts,
                                          const std::string& dir, const RedisFiles& redis,
                                          std::vector<std::string>* notes);

}  // namespace kdb::ctl

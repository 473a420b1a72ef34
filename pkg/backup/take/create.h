// Takes a backup of a running cluster: a checkpoint of each group, an exact mark, and the log
// between them.
#pragma once

#include <cstddef>

#include "pkg/backup/progress.h"
#include "pkg/backup/repository.h"
#include "pkg/backup/requests.h"
#include "pkg/backup/servers.h"
#include "pkg/base/clock.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"

namespace kdb::backup {

struct CreateOptions {
  bool full = false;  // uploads all files, also those that the store has
  size_t piece_bytes = 16 << 20;
  // While it waits for the store, it checks this often whether the members need a renewal.
  std::chrono::milliseconds poll = kRequestPoll;
  Progress progress = NoProgress;
  obs::Logger logger = obs::NullLogger();
};

// The backup exists exactly if this returns OK, or fails while it writes the manifest. It starts
// over a few times if a member goes away. Other errors are the store's. Unless it is
// cancelled, it reports its outcome to the meta group of a finalized cluster.
absl::StatusOr<backuppb::Manifest> CreateBackup(Servers& servers, Repository& repository,
                                                const Clock& clock, Random random,
                                                const CreateOptions& options);

}  // namespace kdb::backup

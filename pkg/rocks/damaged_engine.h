// Opens a database whose tables may be damaged, to take out what is whole.
#pragma once

#include <memory>
#include <string>

#include "pkg/rocks/rocks_engine.h"

namespace kdb::rocks {

// Works like OpenRocksEngine, but a damaged or missing table fails only the reads that need it.
// Nothing is compacted, so writes go on, too. It changes the files, so give it a copy.
absl::StatusOr<std::unique_ptr<storage::Engine>> OpenDamagedEngine(FileSystem& fs,
                                                                   const std::string& dir,
                                                                   const Options& options);

}  // namespace kdb::rocks

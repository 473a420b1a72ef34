#include "pkg/rocks/damaged_engine.h"

#include <utility>

#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"

namespace kdb::rocks {

absl::StatusOr<std::unique_ptr<storage::Engine>> OpenDamagedEngine(FileSystem& fs,
                                                                   const std::string& dir,
                                                                   const Options& options) {
  rocksdb::Options rocks = RocksOptions(options);
  rocks.paranoid_checks = false;  // blocks are still checked when they are read
  rocks.disable_auto_compactions = true;
  auto patience = std::make_shared<Patience>();
  auto env = NewPatientEnv(std::make_shared<EnvAdapter>(fs, patience), patience);
  return OpenRocksEngine(fs, dir, std::move(env), std::move(rocks), std::move(patience));
}

}  // namespace kdb::rocks

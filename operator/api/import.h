// spec.import of a KDBCluster.
#pragma once

#include <optional>
#include <string>

#include "operator/api/backup.h"

namespace kdb::api {

// Empty fields are not set.
struct Import {
  enum class Step { kFollow, kPrepare, kSwitch, kDone };

  std::string from;
  std::string user;
  std::string password_secret;
  std::string password_key;
  std::string ca_secret;
  std::string source_certificate_secret;
  std::string target_certificate_secret;
  std::string max_spool;
  bool restart = false;
  Step step = Step::kFollow;
  BackupPods pods;  // without a store
};

// Takes the field of the spec, and returns nothing if it names no source.
std::optional<Import> ParseImport(const kube::Json& spec);

}  // namespace kdb::api

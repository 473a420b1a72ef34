// spec.import of a KDBCluster.
#pragma once

#include <optional>
#include <string>

#include "operator/api/backup.h"

namespace kdb::api {

// Empty fields are not set.
struct Import {
  enum class Step { kFollow, kPrepare, kSwitch, kDone, kAbandon };

  std::string from;
  std::string user;
  std::string password_secret;
  std::string password_key;
  std::string ca_secret;
  std::string source_certificate_secret;
  std::string target_certificate_secret;
  std::string max_spool;
  std::string databases;  // the value of --db, such as "0=2,3"
  bool skip = false;
  bool restart = false;
  Step step = Step::kFollow;
  BackupPods pods;  // without a store

  // `status` is status.import. Another source or other databases make another import.
  bool IsDescribedBy(const kube::Json& status) const;
};

// As the spec writes it.
const char* NameOfStep(Import::Step step);

// Takes the field of the spec, and returns nothing if it names no source.
std::optional<Import> ParseImport(const kube::Json& spec);

}  // namespace kdb::api

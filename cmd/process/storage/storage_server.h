// The main function of kdb-kv and kdb-meta.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/config/settings.h"
#include "pkg/member/member_server.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/tls/role.h"

namespace kdb::process {

struct StorageProgram {
  std::string name;
  std::string about;
  tls::Role role = tls::Role::kKv;
  member::ServerOptions& server;  // its defaults
  rocks::Options& rocks;
  // Beside those that both programs have.
  std::function<void(config::Settings&)> add_settings = [](config::Settings&) {};
  // With what the settings say.
  std::function<absl::StatusOr<std::unique_ptr<member::MemberServer>>(const member::Environment&)>
      start;
};

// Reads the settings and serves until a signal comes. The exit code.
int RunStorageServer(const StorageProgram& program, int argc, char** argv);

}  // namespace kdb::process

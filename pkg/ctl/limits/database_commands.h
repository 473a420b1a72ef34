// kdbctl database. Meta names a database's group, and that group keeps the limit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/terminal.h"
#include "pkg/rpc/limits_client.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::ctl {

// As the user has typed them. An option that is missing keeps its present value.
struct LimitArgs {
  std::string database;
  std::optional<std::string> max_size = {};
  std::optional<std::string> when_full = {};
  bool yes = false;
};

// For one command. It waits for elections and moves until the options' timeout.
class DatabaseCommands {
 public:
  // `terminal` outlives the object.
  DatabaseCommands(const ClusterOptions& options, Terminal& terminal);

  // If a group does not answer, it prints the other databases and returns the error.
  absl::Status List();
  // FAILED_PRECONDITION: the change needs --yes.
  absl::Status Set(const LimitArgs& args);

 private:
  absl::StatusOr<limitspb::SetReply> TrySet(const LimitArgs& args, const limitspb::Change& change);
  // Reads the present values of the options that `args` leaves out, and sends the change.
  absl::StatusOr<limitspb::SetReply> Send(const LimitArgs& args, limitspb::Change change,
                                          bool confirmed);
  absl::StatusOr<limitspb::Database> Get(uint32_t number);
  // Repeats `call` with the newest catalog while it is UNAVAILABLE.
  absl::Status Repeat(absl::FunctionRef<absl::Status()> call);

  const ClusterOptions options_;
  Terminal& terminal_;
  const SteadyTime deadline_;
  rpc::MetaClient meta_;
  rpc::LimitsClient limits_;
  catalog::Catalog catalog_;
};

}  // namespace kdb::ctl

// `kdbctl top`: the size and the load of groups, databases and slots, and the hot keys.
#pragma once

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/terminal.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

struct TopArgs {
  bool once = false;
  unsigned interval_s = 2;
  size_t rows = 10;  // of slots, and of hot keys
};

// Refreshes a screen until Ctrl-C. JSON, and text for a file or a pipe, is printed once. Only an
// error of the first call to meta is returned; later ones are shown.
absl::Status RunTop(const ClusterOptions& options, const TopArgs& args, Terminal& terminal);

// The same with another source of figures.
using WeightsSource = absl::FunctionRef<absl::StatusOr<metapb::ListWeightsReply>()>;
absl::Status ShowTop(WeightsSource source, Output output, const TopArgs& args, Terminal& terminal);

}  // namespace kdb::ctl

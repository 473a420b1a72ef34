// kdbctl report: collects a cluster's state, settings and metrics for a bug report. The report has
// no passwords, no keys or values, and not the cluster's hash seed.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/report/report_archive.h"
#include "pkg/ctl/terminal.h"

namespace kdb::ctl {

struct ReportArgs {
  std::string path = {};  // of the archive; "-": standard output
  // Admin ports to read besides the members' default ones. A name stands for all its addresses.
  std::vector<std::string> admin = {};
  std::string demo_dir = {};  // if set, meta servers and admin ports are those of this demo
  std::string version = {};   // of kdbctl
};

// The file problems.txt lists the servers and calls that failed; they do not fail the report.
// UNAVAILABLE: no server answered at all. Meta's refusal of the cluster id is an error, too.
absl::StatusOr<ReportFiles> CollectReport(const ClusterOptions& options, const ReportArgs& args);

// Collects the report, writes the archive, and prints the problems to standard error.
absl::Status RunReport(ClusterOptions options, ReportArgs args, Terminal& terminal);

}  // namespace kdb::ctl

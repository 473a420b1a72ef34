// Writes the files of a report as a tar.gz archive.
#pragma once

#include <map>
#include <string>

#include "absl/status/status.h"

namespace kdb::ctl {

// Contents by relative path.
using ReportFiles = std::map<std::string, std::string>;

// Puts the files into the folder kdb-report of an archive at `path`, which it replaces. "-" is
// standard output. It needs no temporary file. UNAVAILABLE: the archive cannot be written.
absl::Status WriteReportArchive(const ReportFiles& files, const std::string& path);

}  // namespace kdb::ctl

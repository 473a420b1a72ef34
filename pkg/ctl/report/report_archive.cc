#include "pkg/ctl/report/report_archive.h"

#include <archive.h>
#include <archive_entry.h>
#include <fmt/format.h>

#include <ctime>
#include <memory>
#include <system_error>

namespace kdb::ctl {
namespace {

bool AddToArchive(archive* out, const std::string& name, const std::string& content) {
  const std::unique_ptr<archive_entry, decltype(&archive_entry_free)> entry(archive_entry_new(),
                                                                            archive_entry_free);
  const auto size = static_cast<la_ssize_t>(content.size());
  archive_entry_set_pathname(entry.get(), ("kdb-report/" + name).c_str());
  archive_entry_set_filetype(entry.get(), AE_IFREG);
  archive_entry_set_perm(entry.get(), 0644);
  archive_entry_set_mtime(entry.get(), std::time(nullptr), 0);
  archive_entry_set_size(entry.get(), size);
  return archive_write_header(out, entry.get()) == ARCHIVE_OK &&
         archive_write_data(out, content.data(), content.size()) == size;
}

}  // namespace

absl::Status WriteReportArchive(const ReportFiles& files, const std::string& path) {
  const std::unique_ptr<archive, decltype(&archive_write_free)> owner(archive_write_new(),
                                                                      archive_write_free);
  archive* out = owner.get();
  bool ok = archive_write_set_format_gnutar(out) == ARCHIVE_OK &&
            archive_write_add_filter_gzip(out) == ARCHIVE_OK &&
            archive_write_set_bytes_in_last_block(out, 1) == ARCHIVE_OK &&  // no padding for tapes
            archive_write_open_filename(out, path == "-" ? nullptr : path.c_str()) == ARCHIVE_OK;
  for (const auto& [name, content] : files) ok = ok && AddToArchive(out, name, content);
  if (ok && archive_write_close(out) == ARCHIVE_OK) return absl::OkStatus();
  const char* text = archive_error_string(out);
  const int error = archive_errno(out);
  return absl::UnavailableError(fmt::format(
      "cannot write {}: {}", path == "-" ? "to standard output" : path,
      error > 0 || text == nullptr ? std::system_category().message(error) : std::string(text)));
}

}  // namespace kdb::ctl

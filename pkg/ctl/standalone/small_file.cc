#include "pkg/ctl/standalone/small_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace kdb::ctl {

absl::StatusOr<std::string> ReadSmallFile(const std::string& path, size_t max_kib) {
  const size_t max_bytes = max_kib << 10;
  const int fd = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  std::string content;
  char buffer[4096];
  ssize_t n = fd < 0 ? -1 : 1;
  while (n > 0 && content.size() <= max_bytes) {
    n = ::read(fd, buffer, sizeof(buffer));
    if (n > 0) content.append(buffer, static_cast<size_t>(n));
  }
  const int error = errno;
  if (fd >= 0) ::close(fd);
  if (n < 0) {
    return absl::InvalidArgumentError(fmt::format("{}; name a file that user {} can read",
                                                  std::system_category().message(error),
                                                  ::geteuid()));
  }
  if (content.size() > max_bytes) {
    return absl::InvalidArgumentError(
        fmt::format("it is larger than {} KiB; check that it is the right file", max_kib));
  }
  return content;
}

}  // namespace kdb::ctl

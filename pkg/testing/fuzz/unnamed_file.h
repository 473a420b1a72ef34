// Gives an input to a parser that takes a path.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <string>
#include <string_view>

#include "pkg/base/check.h"

namespace kdb::testing {

// A file without a place in a directory.
class UnnamedFile {
 public:
  explicit UnnamedFile(std::string_view content) : fd_(memfd_create("input", 0)) {
    KDB_CHECK(fd_ >= 0);
    KDB_CHECK(write(fd_, content.data(), content.size()) == static_cast<ssize_t>(content.size()));
  }
  ~UnnamedFile() { close(fd_); }
  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_); }

 private:
  const int fd_;
};

}  // namespace kdb::testing

#include "pkg/ctl/terminal.h"

#include <signal.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>

namespace kdb::ctl {
namespace {

constexpr size_t kUsualColumns = 80;
constexpr size_t kUsualRows = 24;

// A closed pipe must not end a command that has changed the cluster, so the result is not checked.
void WriteNow(std::FILE* file, std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), file);
  std::fflush(file);
}

}  // namespace

bool WaitForSignal(std::chrono::milliseconds timeout) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  const timespec wait{timeout.count() / 1000, (timeout.count() % 1000) * 1'000'000};
  return sigtimedwait(&set, nullptr, &wait) > 0;
}

void ProcessTerminal::Print(std::string_view text) { WriteNow(stdout, text); }

void ProcessTerminal::PrintError(std::string_view text) { WriteNow(stderr, text); }

size_t ProcessTerminal::Columns() const {
  winsize size{};
  if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0) return 0;
  return size.ws_col == 0 ? kUsualColumns : size.ws_col;
}

size_t ProcessTerminal::Rows() const {
  winsize size{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return 0;
  return size.ws_row == 0 ? kUsualRows : size.ws_row;
}

}  // namespace kdb::ctl

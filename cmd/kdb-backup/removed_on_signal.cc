#include "cmd/kdb-backup/removed_on_signal.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <string_view>
#include <utility>

namespace kdb {
namespace {

// A signal handler can reach nothing but globals.
std::atomic<const RemovedOnSignal*> newest_removed = nullptr;

// A signal handler must not allocate, so this uses only system calls.
void RemoveAt(int parent, const char* name) {
  constexpr int kPasses = 10;  // the engine's threads may still be adding files
  if (::unlinkat(parent, name, 0) == 0) return;
  const int dir = ::openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (dir < 0) return;
  for (int pass = 0; pass < kPasses; ++pass) {
    alignas(dirent64) std::array<char, 4096> entries{};
    ::lseek(dir, 0, SEEK_SET);
    for (ssize_t size = 0; (size = ::getdents64(dir, entries.data(), entries.size())) > 0;) {
      for (ssize_t at = 0; at < size;) {
        const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
        const std::string_view child = entry->d_name;
        if (child != "." && child != "..") RemoveAt(dir, entry->d_name);
        at += entry->d_reclen;
      }
    }
    if (::unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno != ENOTEMPTY) break;
  }
  ::close(dir);
}

}  // namespace

RemovedOnSignal::RemovedOnSignal(std::string path)
    : path_(std::move(path)), older_(newest_removed) {
  newest_removed = this;
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction action {};
    if (::sigaction(number, nullptr, &action) != 0 || action.sa_handler == SIG_IGN) continue;
    action.sa_handler = Handle;
    action.sa_flags = SA_RESETHAND | SA_NODEFER;
    ::sigaction(number, &action, nullptr);
  }
}

RemovedOnSignal::~RemovedOnSignal() { newest_removed = older_; }

void RemovedOnSignal::Handle(int number) {
  for (const RemovedOnSignal* each = newest_removed; each != nullptr; each = each->older_) {
    RemoveAt(AT_FDCWD, each->path_.c_str());
  }
  std::raise(number);
  ::_exit(128 + number);  // the first process of a container survives its own signal
}

}  // namespace kdb

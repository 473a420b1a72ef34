// Linked into a server, this puts its wall clock ahead by the seconds that a file holds, in 8
// bytes. KDB_CLOCK_SHIFT_FILE names the file. A test changes its content in place, which acts at
// once.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

const std::atomic<int64_t>& MapShift() {
  const char* path = std::getenv("KDB_CLOCK_SHIFT_FILE");  // NOLINT(concurrency-mt-unsafe)
  const int fd = path == nullptr ? -1 : open(path, O_RDONLY | O_CLOEXEC);
  const void* seconds = mmap(nullptr, sizeof(int64_t), PROT_READ, MAP_SHARED, fd, 0);
  if (seconds == MAP_FAILED) {
    std::perror("cannot map KDB_CLOCK_SHIFT_FILE");
    std::_Exit(EXIT_FAILURE);
  }
  close(fd);
  return *static_cast<const std::atomic<int64_t>*>(seconds);
}

// Null until the program's globals are initialized. The allocator reads clocks before that.
const std::atomic<int64_t>* const kShift = &MapShift();

}  // namespace

// NOLINTNEXTLINE(readability-*): libc's name
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (result == 0 && clock == CLOCK_REALTIME && kShift != nullptr) time->tv_sec += kShift->load();
  return result;
}

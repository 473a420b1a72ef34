// Preloaded into any server, this library shifts its wall clock by the milliseconds that a file
// holds, in 8 bytes. WRONG_CLOCK_FILE names the file. A test changes its content in place, which
// acts at once.
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

const std::atomic<int64_t>& MapError() {
  const char* path = std::getenv("WRONG_CLOCK_FILE");  // NOLINT(concurrency-mt-unsafe)
  const int fd = path == nullptr ? -1 : open(path, O_RDONLY | O_CLOEXEC);
  const void* error_ms = mmap(nullptr, sizeof(int64_t), PROT_READ, MAP_SHARED, fd, 0);
  if (error_ms == MAP_FAILED) {
    std::perror("cannot map WRONG_CLOCK_FILE");
    std::_Exit(EXIT_FAILURE);
  }
  close(fd);
  return *static_cast<const std::atomic<int64_t>*>(error_ms);
}

// Null until this library's globals are initialized. The allocator reads clocks before that.
const std::atomic<int64_t>* const kErrorMs = &MapError();

int64_t ErrorMs() { return kErrorMs == nullptr ? 0 : kErrorMs->load(); }

timespec Shifted(timespec time, int64_t by_ms) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  const int64_t ns = time.tv_nsec + by_ms % 1000 * 1'000'000 + kSecondNs;
  return {.tv_sec = time.tv_sec + by_ms / 1000 + ns / kSecondNs - 1, .tv_nsec = ns % kSecondNs};
}

// It takes no lock, because the guard of a static variable may itself call `syscall`.
template <typename Function>
Function* Next(std::atomic<Function*>& known, const char* name) {
  if (known.load() == nullptr) known.store(reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name)));
  return known.load();
}

}  // namespace

// NOLINTNEXTLINE(readability-*): libc's name
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  static constinit std::atomic<int (*)(clockid_t, timespec*)> next{nullptr};
  const int result = Next(next, "clock_gettime")(clock, time);
  if (result == 0 && clock == CLOCK_REALTIME) *time = Shifted(*time, ErrorMs());
  return result;
}

// Abseil waits until a wall time, which the kernel compares with the true one. Without this
// function, gRPC's timers would spin under a slow clock, and hang under a fast one.
// NOLINTNEXTLINE(readability-*, google-runtime-int, cert-dcl50-cpp): libc's name and signature
extern "C" long syscall(long number, ...) noexcept {
  static constinit std::atomic<intptr_t (*)(intptr_t, ...)> next{nullptr};
  std::array<intptr_t, 6> args{};
  va_list list;
  va_start(list, number);
  for (intptr_t& arg : args) arg = va_arg(list, intptr_t);
  va_end(list);
  timespec deadline{};
  if (number == SYS_futex && (args[1] & FUTEX_CLOCK_REALTIME) != 0 && args[3] != 0) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the argument is a pointer
    deadline = Shifted(*reinterpret_cast<const timespec*>(args[3]), -ErrorMs());
    args[3] = reinterpret_cast<intptr_t>(&deadline);
  }
  return Next(next, "syscall")(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

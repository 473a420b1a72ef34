// Preloaded into any server, this library delays its syncs, and delays, fails and counts its reads
// of RocksDB's tables and blob files. SLOW_DISK_FILE names a file that holds the settings and the
// counters, which slow_disk.py changes and reads in place. Any number of calls can wait at once.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <string_view>

namespace {

// slow_disk.py has the same fields in the same order.
struct Shared {
  std::atomic<int64_t> read_delay_us;
  std::atomic<int64_t> sync_delay_us;
  std::atomic<int64_t> reads_fail;
  std::atomic<int64_t> syncs;
  std::atomic<int64_t> reads;
  std::atomic<int64_t> in_flight;
  std::atomic<int64_t> in_flight_sum;  // each read adds `in_flight` when it starts
  std::atomic<int64_t> in_flight_peak;
};

Shared& MapShared() {
  const char* path = std::getenv("SLOW_DISK_FILE");  // NOLINT(concurrency-mt-unsafe)
  const int fd = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  void* shared = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (shared == MAP_FAILED) {
    std::perror("cannot map SLOW_DISK_FILE");
    std::_Exit(EXIT_FAILURE);
  }
  close(fd);
  return *static_cast<Shared*>(shared);
}

Shared& Disk() {
  static Shared& shared = MapShared();
  return shared;
}

template <typename Function>
Function* Original(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

enum class Kind : uint8_t { kUnknown, kData, kOther };

// A descriptor's kind is remembered until it is closed, so only its first read looks up the name.
// Returns null for a descriptor outside the table.
std::atomic<Kind>* RememberedKind(int fd) {
  static constinit std::array<std::atomic<Kind>, 1 << 16> kinds{};
  const auto index = static_cast<size_t>(fd);
  return index < kinds.size() ? &kinds[index] : nullptr;
}

Kind LookUpKind(int fd) {
  std::array<char, 32> link{};
  std::array<char, PATH_MAX> path{};
  if (std::snprintf(link.data(), link.size(), "/proc/self/fd/%d", fd) < 0) return Kind::kUnknown;
  const ssize_t length = readlink(link.data(), path.data(), path.size());
  if (length < 0) return Kind::kUnknown;
  const std::string_view name(path.data(), static_cast<size_t>(length));
  return name.ends_with(".sst") || name.ends_with(".blob") ? Kind::kData : Kind::kOther;
}

Kind KindOf(int fd) {
  std::atomic<Kind>* kind = RememberedKind(fd);
  if (kind == nullptr) return LookUpKind(fd);
  if (*kind == Kind::kUnknown) *kind = LookUpKind(fd);
  return *kind;
}

void Wait(int64_t us) {
  if (us <= 0) return;
  timespec left{.tv_sec = us / 1'000'000, .tv_nsec = us % 1'000'000 * 1000};
  while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {
  }
}

void BeginRead(Shared& disk) {
  const int64_t in_flight = ++disk.in_flight;
  ++disk.reads;
  disk.in_flight_sum += in_flight;
  int64_t peak = disk.in_flight_peak;
  while (peak < in_flight && !disk.in_flight_peak.compare_exchange_weak(peak, in_flight)) {
  }
}

// A compaction reads files from start to end, so on a real disk read-ahead hides most of its waits.
bool IsCompactionThread() {
  thread_local const bool kIsCompaction = [] {
    std::array<char, 16> name{};
    return prctl(PR_GET_NAME, name.data()) == 0 &&
           std::string_view(name.data()).starts_with("rocksdb:");
  }();
  return kIsCompaction;
}

ssize_t Read(int fd, void* out, size_t size, off64_t offset) {
  static const auto kOriginal = Original<ssize_t(int, void*, size_t, off64_t)>("pread64");
  if (KindOf(fd) != Kind::kData || IsCompactionThread()) return kOriginal(fd, out, size, offset);
  Shared& disk = Disk();
  BeginRead(disk);
  Wait(disk.read_delay_us);
  ssize_t result = -1;
  if (disk.reads_fail != 0) {
    errno = EIO;
  } else {
    result = kOriginal(fd, out, size, offset);
  }
  --disk.in_flight;
  return result;
}

void DelaySync() {
  ++Disk().syncs;
  Wait(Disk().sync_delay_us);
}

}  // namespace

// NOLINTBEGIN(readability-*): these are libc's names
extern "C" {

ssize_t pread(int fd, void* out, size_t size, off_t offset) { return Read(fd, out, size, offset); }

ssize_t pread64(int fd, void* out, size_t size, off64_t offset) {
  return Read(fd, out, size, offset);
}

int fsync(int fd) {
  static const auto kOriginal = Original<int(int)>("fsync");
  DelaySync();
  return kOriginal(fd);
}

int fdatasync(int fd) {
  static const auto kOriginal = Original<int(int)>("fdatasync");
  DelaySync();
  return kOriginal(fd);
}

int close(int fd) {
  static const auto kOriginal = Original<int(int)>("close");
  if (std::atomic<Kind>* kind = RememberedKind(fd)) *kind = Kind::kUnknown;
  return kOriginal(fd);
}

}  // extern "C"
// NOLINTEND(readability-*)

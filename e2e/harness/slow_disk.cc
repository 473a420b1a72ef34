// Preloaded into any server, this library delays its syncs, and delays, fails and counts its reads
// of RocksDB's tables and blob files. SLOW_DISK_FILE names a file that holds the settings and the
// counters, which slow_disk.py changes and reads in place. Any number of calls can wait at once.
//
// The disk has no page cache. POSIX_FADV_WILLNEED starts a read, whose bytes serve later calls
// once and in order. Until they have arrived, pread waits for them, and RWF_NOWAIT fails with
// EAGAIN.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

namespace {

// slow_disk.py has the same fields in the same order.
struct Shared {
  std::atomic<int64_t> read_delay_us;
  std::atomic<int64_t> sync_delay_us;
  std::atomic<int64_t> reads_fail;
  std::atomic<int64_t> nowait_error;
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

int64_t NowUs() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

// The reads that this process has started by advice. Thread-safe.
class Advised {
 public:
  // False: that read was started before.
  bool Start(int fd, off64_t offset, off64_t size, int64_t end_us) {
    const std::lock_guard lock(mu_);
    Range& range = ranges_[{fd, offset}];
    if (size <= range.size) return false;
    range = {size, end_us};
    under_way_.insert(end_us);
    return true;
  }
  // Uses `size` bytes of the read up if it ends by `latest_us`, and returns its end.
  std::optional<int64_t> Take(int fd, off64_t offset, size_t size, int64_t latest_us) {
    const std::lock_guard lock(mu_);
    const auto read = ranges_.find({fd, offset});
    if (read == ranges_.end() || read->second.end_us > latest_us) return std::nullopt;
    Range rest = ranges_.extract(read).mapped();
    rest.size -= static_cast<off64_t>(size);
    if (rest.size > 0) ranges_[{fd, offset + static_cast<off64_t>(size)}] = rest;
    return rest.end_us;
  }
  int64_t InFlight() {
    const std::lock_guard lock(mu_);
    under_way_.erase(under_way_.begin(), under_way_.upper_bound(NowUs()));
    return std::ssize(under_way_);
  }
  void Forget(int fd) {
    const std::lock_guard lock(mu_);
    ranges_.erase(ranges_.lower_bound({fd, 0}), ranges_.lower_bound({fd + 1, 0}));
  }

 private:
  struct Range {
    off64_t size = 0;
    int64_t end_us = 0;
  };

  std::mutex mu_;
  std::map<std::pair<int, off64_t>, Range> ranges_;  // by descriptor and offset
  std::multiset<int64_t> under_way_;                 // by their ends
};

// Never destroyed, because threads may read while the process exits.
Advised& AdvisedReads() {
  static Advised& advised = *new Advised;
  return advised;
}

void CountRead(Shared& disk) {
  const int64_t in_flight = disk.in_flight + AdvisedReads().InFlight();
  ++disk.reads;
  disk.in_flight_sum += in_flight;
  int64_t peak = disk.in_flight_peak;
  while (peak < in_flight && !disk.in_flight_peak.compare_exchange_weak(peak, in_flight)) {
  }
}

// A compaction reads files from start to end, so on a real disk read-ahead hides most of its waits.
// The reclaimer looks up samples of tables at times that a test cannot choose.
bool IsSparedThread() {
  thread_local const bool kIsSpared = [] {
    std::array<char, 16> buffer{};
    if (prctl(PR_GET_NAME, buffer.data()) != 0) return false;
    const std::string_view name(buffer.data());
    // NOLINTNEXTLINE(concurrency-mt-unsafe)
    const bool spares_reclaimer = std::getenv("SLOW_DISK_SPARES_RECLAIMER") != nullptr;
    return name.starts_with("rocksdb:") || (spares_reclaimer && name == "reclaim");
  }();
  return kIsSpared;
}

bool IsSlow(int fd) { return KindOf(fd) == Kind::kData && !IsSparedThread(); }

ssize_t Fail(int error) {
  errno = error;
  return -1;
}

ssize_t Read(int fd, void* out, size_t size, off64_t offset) {
  static const auto kOriginal = Original<ssize_t(int, void*, size_t, off64_t)>("pread64");
  if (!IsSlow(fd)) return kOriginal(fd, out, size, offset);
  Shared& disk = Disk();
  if (const std::optional<int64_t> end_us = AdvisedReads().Take(fd, offset, size, INT64_MAX)) {
    Wait(*end_us - NowUs());
  } else {
    ++disk.in_flight;
    CountRead(disk);
    Wait(disk.read_delay_us);
    --disk.in_flight;
  }
  return disk.reads_fail != 0 ? Fail(EIO) : kOriginal(fd, out, size, offset);
}

ssize_t ReadWithFlags(int fd, const iovec* parts, int count, off64_t offset, int flags) {
  static const auto kOriginal =
      Original<ssize_t(int, const iovec*, int, off64_t, int)>("preadv64v2");
  if ((flags & RWF_NOWAIT) == 0 || !IsSlow(fd)) return kOriginal(fd, parts, count, offset, flags);
  if (const int64_t error = Disk().nowait_error; error != 0) return Fail(static_cast<int>(error));
  if (!AdvisedReads().Take(fd, offset, parts[0].iov_len, NowUs())) return Fail(EAGAIN);
  return Disk().reads_fail != 0 ? Fail(EIO) : kOriginal(fd, parts, count, offset, 0);
}

int Advise(int fd, off64_t offset, off64_t size, int advice) {
  static const auto kOriginal = Original<int(int, off64_t, off64_t, int)>("posix_fadvise64");
  if (advice == POSIX_FADV_WILLNEED && IsSlow(fd) &&
      AdvisedReads().Start(fd, offset, size, NowUs() + Disk().read_delay_us)) {
    CountRead(Disk());
  }
  return kOriginal(fd, offset, size, advice);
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

ssize_t preadv2(int fd, const iovec* parts, int count, off_t offset, int flags) {
  return ReadWithFlags(fd, parts, count, offset, flags);
}

ssize_t preadv64v2(int fd, const iovec* parts, int count, off64_t offset, int flags) {
  return ReadWithFlags(fd, parts, count, offset, flags);
}

int posix_fadvise(int fd, off_t offset, off_t size, int advice) noexcept {
  return Advise(fd, offset, size, advice);
}

int posix_fadvise64(int fd, off64_t offset, off64_t size, int advice) noexcept {
  return Advise(fd, offset, size, advice);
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
  std::atomic<Kind>* kind = RememberedKind(fd);
  if (kind == nullptr || kind->exchange(Kind::kUnknown) == Kind::kData) {
    if (fd >= 0) AdvisedReads().Forget(fd);
  }
  return kOriginal(fd);
}

}  // extern "C"
// NOLINTEND(readability-*)

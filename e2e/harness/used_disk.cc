// Preloaded into a program, this library reports half of each disk's free space as used. A limit of
// 1 % is then exceeded on any disk, also on a new and large one.
#include <dlfcn.h>
#include <sys/statvfs.h>

// NOLINTNEXTLINE(readability-*): this is libc's name
extern "C" int statvfs(const char* path, struct statvfs* space) noexcept {
  static const auto kOriginal = reinterpret_cast<decltype(&statvfs)>(dlsym(RTLD_NEXT, "statvfs"));
  if (kOriginal(path, space) != 0) return -1;
  const fsblkcnt_t taken = space->f_bavail / 2;
  space->f_bavail -= taken;
  space->f_bfree -= taken;
  return 0;
}

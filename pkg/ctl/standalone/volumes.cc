#include "pkg/ctl/standalone/volumes.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

// The image has these as directories that any user can write to, and a new volume gets that mode.
constexpr const char* kOtherDataDirs[] = {
    "/bitnami/redis/data", "/bitnami/valkey/data", "/var/lib/redis",      "/var/lib/redis/data",
    "/var/lib/valkey",     "/var/lib/valkey/data", "/var/lib/redis-stack"};

// Volumes below these hold settings, sockets, logs or scratch files.
constexpr const char* kSystemDirs[] = {"/dev", "/etc", "/proc",    "/run",     "/sys",
                                       "/tmp", "/usr", "/var/log", "/var/run", "/var/tmp"};

std::vector<std::string> DataDirsOfImages() {
  std::vector<std::string> dirs = {kImageDataDir};
  dirs.insert(dirs.end(), std::begin(kOtherDataDirs), std::end(kOtherDataDirs));
  return dirs;
}

bool IsWithin(std::string_view path, std::string_view dir) {
  return dir == "/" || path == dir || (path.starts_with(dir) && path[dir.size()] == '/');
}

// Docker and Podman keep an anonymous volume in ID/_data, and containerd in volumes/ID. Only the
// end counts, because an engine may itself run on such a volume.
bool IsAnonymousVolume(const std::string& source) {
  const std::vector<std::string> parts = absl::StrSplit(source, '/');
  if (parts.size() < 2) return false;
  const auto is_id = [](const std::string& name) {
    return name.size() == 64 && name.find_first_not_of("0123456789abcdef") == name.npos;
  };
  const std::string& folder = parts[parts.size() - 2];
  return parts.back() == "_data" ? is_id(folder) : folder == "volumes" && is_id(parts.back());
}

// CI runners also mount empty volumes, such as /builds, into their services.
bool IsNamedLikeData(const std::string& path) {
  const std::string lower = absl::AsciiStrToLower(path);
  const std::initializer_list<const char*> words = {"redis", "valkey",  "data",
                                                    "db",    "kvrocks", "dragonfly"};
  return !lower.ends_with(".conf") &&
         std::any_of(words.begin(), words.end(),
                     [&](const char* word) { return lower.find(word) != lower.npos; });
}

class Volumes {
 public:
  Volumes(FileSystem& fs, const std::vector<Mount>& mounts, const RedisFiles& redis)
      : fs_(fs), mounts_(mounts), redis_(redis) {}

  bool Keeps(const std::string& dir) const { return MountOf(dir).given_by_user; }
  bool HasStandalone(const std::string& dir) const { return Has(dir, "standalone.json"); }

  // Returns the best directory of any image that is on a volume of the user.
  std::optional<std::string> KnownDir() const {
    std::vector<std::string> dirs = DataDirsOfImages();
    std::erase_if(dirs, [this](const std::string& dir) { return !Keeps(dir); });
    if (dirs.empty()) return std::nullopt;
    return *std::min_element(dirs.begin(), dirs.end(),
                             [this](const auto& a, const auto& b) { return Rank(a) < Rank(b); });
  }

  // Fails if `dir` would start empty while Redis has left its files at another image's path.
  absl::Status CheckMissesNoRedis(const std::string& dir) const {
    if (HasStandalone(dir) || HasRedis(dir)) return absl::OkStatus();
    for (const std::string& other : DataDirsOfImages()) {
      if (!HasRedis(other)) continue;
      if (!fs_.Exists(other + "/" + redis_.dump).ok()) {
        return absl::FailedPreconditionError(
            fmt::format("{} would start empty, but {} cannot be read and may have data: let this "
                        "user read it, or unmount it",
                        dir, other));
      }
      return absl::FailedPreconditionError(
          fmt::format("{0} would start empty, but {1} has files of Redis: copy them to {0}, or "
                      "unmount one of the two",
                      dir, other));
    }
    return absl::OkStatus();
  }

  // Returns a volume at another path that has a database's files, or seems to wait for them.
  std::optional<std::string> StrayVolume() const {
    for (const Mount& mount : mounts_) {
      const auto contains = [&](const char* dir) { return IsWithin(mount.path, dir); };
      if (!mount.given_by_user || !mount.writable ||
          std::any_of(std::begin(kSystemDirs), std::end(kSystemDirs), contains)) {
        continue;
      }
      absl::StatusOr<std::vector<std::string>> names = fs_.List(mount.path);
      if (absl::IsPermissionDenied(names.status()) && IsNamedLikeData(mount.path))
        return mount.path;
      if (!names.ok()) continue;  // a mounted file, for example
      std::erase_if(*names, [](const std::string& name) {
        return name == "lost+found" || name.starts_with('.');
      });
      if (names->empty() ? IsNamedLikeData(mount.path)
                         : HasStandalone(mount.path) || HasRedis(mount.path) ||
                               HasAny(mount.path, RedisFiles()))
        return mount.path;
    }
    return std::nullopt;
  }

 private:
  Mount MountOf(const std::string& dir) const {
    Mount found{.path = "/", .given_by_user = false};
    for (const Mount& mount : mounts_) {
      if (IsWithin(dir, mount.path) && mount.path.size() >= found.path.size()) found = mount;
    }
    return found;
  }

  // A directory that cannot be read may have the file. Its start then fails with the cause.
  bool Has(const std::string& dir, const std::string& name) const {
    return !name.empty() && fs_.Exists(dir + "/" + name).value_or(true);
  }
  bool HasAny(const std::string& dir, const RedisFiles& files) const {
    return Has(dir, files.dump) || Has(dir, files.append_only_dir) ||
           Has(dir, files.append_only_file);
  }
  bool HasRedis(const std::string& dir) const { return HasAny(dir, redis_); }

  // Lower is better.
  int Rank(const std::string& dir) const {
    if (HasStandalone(dir)) return 0;
    if (MountOf(dir).in_memory) return 5;
    if (dir == kImageDataDir) return 1;
    if (HasRedis(dir)) return 2;
    return MountOf(dir).path == dir ? 3 : 4;
  }

  FileSystem& fs_;
  const std::vector<Mount>& mounts_;
  const RedisFiles& redis_;
};

}  // namespace

std::vector<Mount> ParseMounts(std::string_view mountinfo) {
  std::vector<Mount> mounts;
  for (const std::string_view line : LinesOf(mountinfo)) {
    // See proc_pid_mountinfo(5).
    const std::vector<std::string> fields = absl::StrSplit(std::string(line), ' ');
    if (fields.size() < 6) continue;
    const std::string path = absl::StrReplaceAll(
        fields[4], {{"\\040", " "}, {"\\011", "\t"}, {"\\012", "\n"}, {"\\134", "\\"}});
    mounts.push_back({.path = path,
                      .writable = fields[5].starts_with("rw"),
                      .given_by_user = path != "/" && !IsAnonymousVolume(fields[3]),
                      .in_memory = line.find(" - tmpfs ") != line.npos});
  }
  return mounts;
}

absl::StatusOr<std::string> ChooseDataDir(FileSystem& fs, const std::vector<Mount>& mounts,
                                          const std::string& dir, const RedisFiles& redis,
                                          std::vector<std::string>* notes) {
  const Volumes volumes(fs, mounts, redis);
  const std::optional<std::string> known = volumes.KnownDir();
  if (known && dir == kImageDataDir &&
      (volumes.HasStandalone(*known) || !volumes.HasStandalone(dir))) {
    KDB_RETURN_IF_ERROR(volumes.CheckMissesNoRedis(*known));
    return *known;
  }
  for (const std::string& usual : {known.value_or(kImageDataDir), std::string(kImageDataDir)}) {
    if (volumes.HasStandalone(dir) || !volumes.HasStandalone(usual)) continue;
    return absl::FailedPreconditionError(
        fmt::format("{} would start empty, but {} has data: pass --dir {}, or move that data",
                    Printable(dir), usual, usual));
  }
  if (dir == known) KDB_RETURN_IF_ERROR(volumes.CheckMissesNoRedis(dir));
  if (volumes.Keeps(dir)) return dir;
  const std::string risk =
      fmt::format("{} is not on a named volume or a bind mount, so a new container starts empty",
                  Printable(dir));
  const std::optional<std::string> missed = known ? known : volumes.StrayVolume();
  if (!missed) {
    notes->push_back(risk + ": mount a volume there to keep the data");
    return dir;
  }
  const std::string volume = Printable(*missed);
  if (volumes.HasStandalone(dir)) {
    notes->push_back(
        fmt::format("{}: stop it, copy its files to the volume at {}, and pass --dir {}", risk,
                    volume, volume));
    return dir;
  }
  return absl::FailedPreconditionError(
      fmt::format("{}: to use the volume at {}, pass --dir {}; for data that need not last, mount "
                  "a tmpfs at {}",
                  risk, volume, volume, Printable(dir)));
}

}  // namespace kdb::ctl

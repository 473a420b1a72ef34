#include "pkg/ctl/standalone/directory.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pkg/base/status.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/standalone/plan.h"
#include "pkg/env/private_files.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {
namespace {

constexpr char kStandaloneJson[] = "/standalone.json";
constexpr char kStandaloneLock[] = "/standalone.lock";
constexpr uint64_t kStandaloneFormat = 1;
constexpr const char* kServerDirs[] = {"/meta", "/kv"};
constexpr uint64_t kHighestStoredPort = 65'475;  // above it, the other internal ports would wrap
constexpr int kMostSetAside = 100;
constexpr char kNewStandaloneJson[] =
    R"({"format": 1, "release": "", "formed": true, "internal_port": 0})";

absl::Status Unusable(const std::string& dir, const std::string& why) {
  return absl::FailedPreconditionError(fmt::format("{} {}", dir, why));
}

// Major and minor: patch releases share their formats.
std::pair<int, int> SeriesOf(const std::string& release) {
  const std::vector<std::string> parts = absl::StrSplit(release, '.');
  std::pair<int, int> series;
  const bool valid = parts.size() >= 2 && absl::SimpleAtoi(parts[0], &series.first) &&
                     absl::SimpleAtoi(parts[1], &series.second);
  return valid ? series : std::pair(0, 0);
}

std::optional<MemoryLimit> ReadMemoryLimit(nlohmann::json& json) {
  if (!json.is_object() || !json["maxmemory"].is_number_unsigned()) return std::nullopt;
  return MemoryLimit{json["maxmemory"].get<uint64_t>(), json["maxmemory_volatile"] == true};
}

std::optional<MemoryLimitRecord> ReadMemoryLimitRecord(nlohmann::json& json) {
  const std::optional<MemoryLimit> limit = ReadMemoryLimit(json);
  if (!limit) return std::nullopt;
  MemoryLimitRecord record{*limit};
  for (nlohmann::json& each : json["maxmemory_earlier"]) {
    if (const auto earlier = ReadMemoryLimit(each)) record.earlier.push_back(*earlier);
  }
  for (const nlohmann::json& number : json["unlimited_databases"]) {
    if (number.is_number_unsigned()) record.unlimited.insert(number.get<uint32_t>());
  }
  return record;
}

nlohmann::json JsonOf(const MemoryLimit& limit) {
  return {{"maxmemory", limit.bytes}, {"maxmemory_volatile", limit.only_expiring}};
}

nlohmann::json JsonOf(const MemoryLimitRecord& record) {
  nlohmann::json json = JsonOf(record.limit);
  for (const MemoryLimit& limit : record.earlier)
    json["maxmemory_earlier"].push_back(JsonOf(limit));
  if (!record.unlimited.empty()) json["unlimited_databases"] = record.unlimited;
  return json;
}

// None: the directory has no such file.
absl::StatusOr<std::optional<StandaloneState>> ReadStandaloneState(FileSystem& fs,
                                                                   const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(dir + kStandaloneJson));
  if (!exists) return std::nullopt;
  KDB_ASSIGN_OR_RETURN(const std::string text, ReadFile(fs, dir + kStandaloneJson));
  nlohmann::json json = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) json = nlohmann::json::object();
  if (json["format"].is_number_unsigned() && json["format"].get<uint64_t>() > kStandaloneFormat) {
    return Unusable(dir, "was written by a newer release: run that one");
  }
  if (!json["release"].is_string() || !json["formed"].is_boolean() ||
      !json["internal_port"].is_number_unsigned()) {
    return Unusable(dir + kStandaloneJson,
                    fmt::format("is damaged: replace its content with {}", kNewStandaloneJson));
  }
  if (json["internal_port"].get<uint64_t>() > kHighestStoredPort) json["internal_port"] = 0;
  return StandaloneState{.release = json["release"].get<std::string>(),
                         .formed = json["formed"].get<bool>(),
                         .importing = json["importing"] == true,
                         .internal_port = json["internal_port"].get<uint16_t>(),
                         .memory_limit = ReadMemoryLimitRecord(json)};
}

absl::Status CheckHasNoOtherData(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const bool was_ours, fs.Exists(dir + kStandaloneLock));
  KDB_ASSIGN_OR_RETURN(const bool has_data, fs.Exists(dir + "/kv/birth"));
  if (was_ours && has_data) {
    return Unusable(dir + kStandaloneJson,
                    fmt::format("is missing: create it with {}", kNewStandaloneJson));
  }
  const std::pair<std::vector<const char*>, const char*> signs[] = {
      {{"/identity", "/kv/identity", "/meta/identity"},
       "has the data of a cluster's server: run kdb-kv or kdb-meta on it, or choose an empty "
       "directory"},
      {{"/demo.json"}, "belongs to kdbctl demo: run that, or choose an empty directory"},
      {{"/kv", "/meta"}, "already has a folder kv or meta: choose an empty directory"}};
  for (const auto& [names, why] : signs) {
    for (const char* name : names) {
      KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(dir + name));
      if (exists) return Unusable(dir, why);
    }
  }
  return absl::OkStatus();
}

// A server on an emptied directory would wait forever to become a member.
absl::Status CheckServerDirs(FileSystem& fs, const std::string& dir) {
  for (const char* name : kServerDirs) {
    for (const char* part : {"/birth", "/log_created", "/log"}) {
      KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(dir + name + part));
      if (exists) continue;
      return Unusable(dir + name,
                      "has lost its data: put it back, or start on an empty directory and import "
                      "an export of a backup");
    }
  }
  return absl::OkStatus();
}

// Redis prefers its append-only file, so a dump beside that may lack the newest writes.
absl::Status CheckRedisFiles(FileSystem& fs, const std::string& dir, const RedisFiles& redis) {
  const RedisFiles usual;
  for (const std::string& name : {redis.append_only_dir, redis.append_only_file,
                                  usual.append_only_dir, usual.append_only_file}) {
    KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(fmt::format("{}/{}", dir, name)));
    if (!exists || name.empty()) continue;
    return Unusable(
        dir, fmt::format("has {0} of Redis, which is not read and may be newer than "
                         "{1}: back up both; if Redis last ran with appendonly yes, start it with "
                         "the same settings, run SAVE and stop it; then move {0} away",
                         Printable(name), Printable(redis.dump)));
  }
  const std::string dump = dir + "/" + redis.dump;
  absl::Status opened = fs.Open(dump, OpenMode::kReadOnly).status();
  if (absl::IsNotFound(opened)) return absl::OkStatus();
  struct stat info = {};
  if (!absl::IsPermissionDenied(opened) || ::stat(dump.c_str(), &info) != 0) return opened;
  return Unusable(Printable(dump),
                  fmt::format("is not readable for user {0}: run as its owner (--user {1}), or "
                              "chown it to {0}",
                              ::geteuid(), info.st_uid));
}

absl::StatusOr<StandaloneState> InspectStandaloneDir(FileSystem& fs, const std::string& dir,
                                                     const std::string& release,
                                                     const RedisFiles& redis) {
  KDB_ASSIGN_OR_RETURN(const std::optional<StandaloneState> state, ReadStandaloneState(fs, dir));
  if (!state) KDB_RETURN_IF_ERROR(CheckHasNoOtherData(fs, dir));
  if (!state || !state->formed) KDB_RETURN_IF_ERROR(CheckRedisFiles(fs, dir, redis));
  if (!state) return StandaloneState();
  if (SeriesOf(state->release) > SeriesOf(release)) {
    return Unusable(dir,
                    fmt::format("was written by release {}, and this is {}: run {} or newer",
                                Printable(state->release), release, Printable(state->release)));
  }
  if (state->formed) KDB_RETURN_IF_ERROR(CheckServerDirs(fs, dir));
  return *state;
}

// Also finds servers that run here without a standalone, and files of another user.
absl::Status CheckServerLocks(FileSystem& fs, const std::string& dir) {
  for (const char* name : kServerDirs) {
    const std::string path = dir + name + "/LOCK";
    KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(path));
    if (exists) KDB_RETURN_IF_ERROR(fs.Lock(path).status());
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<FileLock>> LockStandaloneDir(FileSystem& fs,
                                                            const std::string& dir) {
  KDB_RETURN_IF_ERROR(CreateDirs(fs, dir));
  absl::StatusOr<std::unique_ptr<FileLock>> lock = fs.Lock(dir + kStandaloneLock);
  const absl::Status status = lock.ok() ? CheckServerLocks(fs, dir) : lock.status();
  if (status.ok()) return lock;
  if (!absl::IsFailedPrecondition(status)) return status;
  return absl::UnavailableError(fmt::format(
      "{} is in use by another process or container: stop that, or choose another directory", dir));
}

// Adds the cure to an error of the file system.
absl::Status WithCure(const std::string& dir, const absl::Status& status) {
  if (absl::IsFailedPrecondition(status) || absl::IsUnavailable(status)) return status;
  const std::string message(status.message());
  if (!absl::IsPermissionDenied(status)) {
    return Unusable(dir, fmt::format("cannot be used ({}): choose another directory", message));
  }
  if (message.find("Read-only") != message.npos) {
    return Unusable(dir, "is on a read-only file system: mount a writable volume there");
  }
  struct stat info = {};
  const bool known =
      ::stat((dir + kStandaloneLock).c_str(), &info) == 0 || ::stat(dir.c_str(), &info) == 0;
  const std::string cure = known && info.st_uid != ::geteuid()
                               ? fmt::format("run as its owner (--user {}), or chown -R it to {}",
                                             info.st_uid, ::geteuid())
                               : "make it writable, or choose another directory";
  return Unusable(dir,
                  fmt::format("is not writable for user {} ({}): {}", ::geteuid(), message, cure));
}

}  // namespace

StandaloneDir::StandaloneDir(FileSystem& fs, std::string dir, std::string release,
                             StandaloneState state, std::unique_ptr<FileLock> lock)
    : fs_(&fs),
      dir_(std::move(dir)),
      release_(std::move(release)),
      state_(std::move(state)),
      lock_(std::move(lock)) {}

absl::StatusOr<StandaloneDir> StandaloneDir::Claim(FileSystem& fs, const std::string& dir,
                                                   const std::string& release,
                                                   const RedisFiles& redis) {
  // The first look keeps the lock file out of foreign directories. Only the second one is reliable.
  absl::StatusOr<StandaloneState> state = InspectStandaloneDir(fs, dir, release, redis);
  if (!state.ok()) return WithCure(dir, state.status());
  absl::StatusOr<std::unique_ptr<FileLock>> lock = LockStandaloneDir(fs, dir);
  if (!lock.ok()) return WithCure(dir, lock.status());
  state = InspectStandaloneDir(fs, dir, release, redis);
  if (!state.ok()) return WithCure(dir, state.status());
  StandaloneDir claimed(fs, dir, release, *std::move(state), *std::move(lock));
  const std::string dump = dir + "/" + redis.dump;
  KDB_ASSIGN_OR_RETURN(const bool has_dump, fs.Exists(dump));
  if (has_dump && !redis.dump.empty()) claimed.dump_ = dump;
  return claimed;
}

absl::StatusOr<StandaloneState> StandaloneDir::OfRunning(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const std::optional<StandaloneState> state, ReadStandaloneState(fs, dir));
  if (!state || fs.Lock(dir + kStandaloneLock).ok()) {
    return absl::UnavailableError(fmt::format("no standalone runs in {}", dir));
  }
  return *state;
}

absl::Status StandaloneDir::Begin(uint16_t internal_port) {
  // The import may have filled the disk, so its files go before anything is written.
  if (state_.importing && !state_.formed) KDB_RETURN_IF_ERROR(AbandonImport());
  state_.internal_port = internal_port;
  KDB_RETURN_IF_ERROR(Save());
  if (state_.formed) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const bool may_have_keys, fs_->Exists(dir_ + "/kv/birth"));
  KDB_RETURN_IF_ERROR(may_have_keys ? SetAside() : RemoveServerDirs());
  state_.importing = !dump_.empty();
  state_.memory_limit = MemoryLimitRecord();
  return Save();
}

absl::StatusOr<std::vector<std::string>> StandaloneDir::UnreadSnapshots() const {
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> names, fs_->List(dir_));
  std::erase_if(names, [this](const std::string& name) {
    if (dir_ + "/" + name == dump_) return !state_.formed;
    return !name.ends_with(".rdb") && !name.ends_with("summary.dfs");  // the latter is Dragonfly's
  });
  return names;
}

absl::Status StandaloneDir::CloseLeftovers() const {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs_->List(dir_));
  absl::Status status;
  for (const std::string& name : names) {
    if (name != "import.log" && !name.starts_with("unfinished-")) continue;
    status.Update(MakePrivate(dir_ + "/" + name));
  }
  return status;
}

absl::Status StandaloneDir::AbandonImport() {
  KDB_RETURN_IF_ERROR(RemoveServerDirs());
  state_.importing = false;
  return Save();
}

absl::Status StandaloneDir::RemoveServerDirs() {
  for (const char* name : kServerDirs) KDB_RETURN_IF_ERROR(RemoveTree(*fs_, dir_ + name));
  return fs_->SyncDir(dir_);
}

// Moves meta first: while kv is still there, a start after a crash deletes nothing.
absl::Status StandaloneDir::SetAside() {
  for (int number = 1; number <= kMostSetAside && set_aside_.empty(); ++number) {
    const std::string folder = fmt::format("{}/unfinished-{}", dir_, number);
    KDB_ASSIGN_OR_RETURN(const bool taken, fs_->Exists(folder));
    if (!taken) set_aside_ = folder;
  }
  if (set_aside_.empty()) return Unusable(dir_, "has too many folders unfinished-*: remove them");
  KDB_RETURN_IF_ERROR(CreateDirs(*fs_, set_aside_));
  for (const char* name : kServerDirs) {
    KDB_ASSIGN_OR_RETURN(const bool exists, fs_->Exists(dir_ + name));
    if (!exists) continue;
    KDB_RETURN_IF_ERROR(fs_->Rename(dir_ + name, set_aside_ + name));
    KDB_RETURN_IF_ERROR(fs_->SyncDir(set_aside_));
    KDB_RETURN_IF_ERROR(fs_->SyncDir(dir_));
  }
  return absl::OkStatus();
}

absl::Status StandaloneDir::MarkFormed(uint32_t meta_level) {
  state_.formed = true;
  state_.importing = false;
  state_.release = shard::IsFinalized(meta_level)
                       ? release_
                       : std::string(shard::ReleaseAtMeta(meta_level).release);
  return Save();
}

absl::Status StandaloneDir::RecordMemoryLimit(const MemoryLimitRecord& record) {
  state_.memory_limit = record;
  return Save();
}

absl::Status StandaloneDir::Save() {
  const InternalPorts ports{state_.internal_port};
  // The addresses are for people and their scripts.
  nlohmann::json json{{"format", kStandaloneFormat}, {"release", state_.release},
                      {"formed", state_.formed},     {"internal_port", state_.internal_port},
                      {"meta", ports.meta()},        {"kv_api", ports.kv_api()}};
  if (state_.importing) json["importing"] = true;
  if (state_.memory_limit) json.update(JsonOf(*state_.memory_limit));
  const std::string path = dir_ + kStandaloneJson, text = json.dump(2) + "\n";
  // A restart then needs no room here, which matters on a full disk.
  if (const auto old = ReadFile(*fs_, path); old.ok() && *old == text) return absl::OkStatus();
  const absl::Status status = WriteFileDurably(*fs_, path, text);
  return status.ok() ? status : WithCure(dir_, status);
}

}  // namespace kdb::ctl

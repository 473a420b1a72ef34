#include "cmd/kdb-backup/import.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <memory>
#include <thread>

#include "cmd/kdb-backup/print.h"
#include "pkg/base/clock.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/client/connection.h"
#include "pkg/env/file_system.h"
#include "pkg/migrate/follow/mark.h"
#include "pkg/migrate/import/evictions.h"
#include "pkg/migrate/import/file_source.h"
#include "pkg/migrate/import/loader.h"
#include "pkg/migrate/import/target.h"

namespace kdb {
namespace {

using std::chrono::steady_clock;

// A proxy answers every command within its deadline, 10 s by default.
constexpr std::chrono::seconds kProxyTimeout(120);
constexpr std::chrono::seconds kProgressInterval(2);
// A cache evicts in the background, once it has measured its size.
constexpr std::chrono::seconds kEvictionDelay(2);

class Importer {
 public:
  explicit Importer(const ImportFlags& flags) : flags_(flags) {}

  absl::Status Check() {
    KDB_ASSIGN_OR_RETURN(databases_, migrate::DatabaseChoice::Parse(flags_.databases, UINT64_MAX));
    KDB_RETURN_IF_ERROR(OpenFile());
    KDB_ASSIGN_OR_RETURN(limits_, Connect());
    KDB_RETURN_IF_ERROR(SurveyAndReconnect());
    KDB_ASSIGN_OR_RETURN(limits_, migrate::ProbeLimits(*target_, survey_));
    if (!survey_.Fits(limits_)) KDB_RETURN_IF_ERROR(SurveyAndReconnect());
    Print(stdout, "{}", migrate::Describe(survey_));
    if (!survey_.obstacles.empty() && !flags_.skip) {
      return absl::FailedPreconditionError(
          "the file has data that cannot be imported; if a setting is named above, raise it on the "
          "proxy; or pass --skip to import the rest");
    }
    return absl::OkStatus();
  }

  absl::Status Load() {
    const steady_clock::time_point start = steady_clock::now();
    rdb::Input in = Read("importing", 0);
    migrate::LoadOptions options{.skips_refused_libraries = flags_.skip, .run_id = SystemSeed()};
    options.now_ms = [] { return SystemClock().WallMillis(); };
    options.report = [](const std::string& line) { Print(stdout, "{}\n", line); };
    if (flags_.replace) options.existing = migrate::Existing::kReplace;
    if (flags_.keep_existing) options.existing = migrate::Existing::kKeep;
    KDB_ASSIGN_OR_RETURN(const auto caches, AskCaches());
    KDB_ASSIGN_OR_RETURN(const migrate::Loaded loaded,
                         migrate::LoadFile(in, survey_, options, *target_));
    KDB_RETURN_IF_ERROR(RequireNoEvictionSince(caches));
    for (const std::string& warning : loaded.warnings) Print(stdout, "warning: {}\n", warning);
    if (hold_seconds_ > 0) {
      Print(stdout, "warning: no key expires for {} s; CONFIG SET expiry-hold 0 ends that pause\n",
            hold_seconds_);
    }
    if (flags_.keep_existing) Print(stdout, "existing keys that were kept: {}\n", loaded.kept_keys);
    const std::chrono::duration<double> took = steady_clock::now() - start;
    Print(stdout, "imported {} keys in {:.1f} s\n",
          survey_.keys() - survey_.expired_keys - loaded.kept_keys, took.count());
    return absl::OkStatus();
  }

 private:
  using Caches = std::map<uint64_t, migrate::Evictions>;

  // Asks the databases that get keys. A user who may not run INFO learns of no cache.
  absl::StatusOr<Caches> AskCaches() {
    Caches caches;
    for (const auto& [source, keys] : survey_.keys_by_database) {
      const uint64_t database = databases_.TargetOf(source).value_or(source);
      KDB_RETURN_IF_ERROR(target_->Call({"SELECT", std::to_string(database)}).status());
      KDB_ASSIGN_OR_RETURN(const resp::Reply info, target_->Call({"INFO"}));
      const auto evictions = migrate::Evictions::In(info.text);
      if (evictions.is_cache) caches[database] = evictions;
    }
    KDB_RETURN_IF_ERROR(target_->Call({"SELECT", "0"}).status());
    return caches;
  }

  absl::Status RequireNoEvictionSince(const Caches& before) {
    if (before.empty()) return absl::OkStatus();
    std::this_thread::sleep_for(kEvictionDelay);
    KDB_ASSIGN_OR_RETURN(Caches now, AskCaches());
    for (const auto& [database, evictions] : before) {
      KDB_RETURN_IF_ERROR(now[database].RequireNoneSince(evictions, database));
    }
    return absl::OkStatus();
  }

  absl::Status SurveyAndReconnect() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const migrate::SurveyOptions options{
        .limits = limits_, .databases = databases_, .now_ms = now / std::chrono::milliseconds(1)};
    const auto open = [this](uint64_t offset) { return Read("checking", offset); };
    KDB_ASSIGN_OR_RETURN(survey_, migrate::SurveyFile(open, options));
    // The survey can take minutes. Meanwhile, the connection may have ended or keys may have come.
    return Connect().status();
  }

  absl::Status OpenFile() {
    std::error_code unknown;  // Open reports it
    const std::filesystem::file_status status = std::filesystem::status(flags_.path, unknown);
    if (std::filesystem::exists(status) && !std::filesystem::is_regular_file(status)) {
      return absl::InvalidArgumentError(fmt::format(
          "{} is not a regular file; give an RDB file such as dump.rdb, which is read twice",
          flags_.path));
    }
    KDB_ASSIGN_OR_RETURN(file_, file_system_->Open(flags_.path, OpenMode::kReadOnly));
    KDB_ASSIGN_OR_RETURN(file_bytes_, file_->Size());
    return absl::OkStatus();
  }

  absl::StatusOr<migrate::TargetLimits> Connect() {
    target_.reset();
    tls::Policy tls;
    if (flags_.tls || flags_.tls_files.any()) {
      KDB_ASSIGN_OR_RETURN(tls,
                           tls::LoadClient(flags_.tls_files, SystemClock().WallMillis() / 1000));
    }
    KDB_ASSIGN_OR_RETURN(connection_, client::Connect(flags_.address, kProxyTimeout, tls));
    target_ = std::make_unique<migrate::Pipeline>(*connection_);
    KDB_ASSIGN_OR_RETURN(const auto limits,
                         migrate::GreetTarget(*target_, flags_.password, flags_.user));
    if (limits.is_redis && flags_.keep_existing) {
      return absl::FailedPreconditionError("--keep-existing needs an ERaftKDB as the target");
    }
    if (!limits.is_redis) {
      KDB_ASSIGN_OR_RETURN(hold_seconds_, migrate::RequireNoLiveImport(
                                              *target_, databases_, migrate::follow::MarkKey(0)));
    }
    if (!flags_.replace && !flags_.keep_existing) {
      KDB_RETURN_IF_ERROR(migrate::RequireEmpty(*target_, databases_));
    }
    return limits;
  }

  rdb::Input Read(const char* activity, uint64_t offset) const {
    auto show = [activity, total = std::max<uint64_t>(file_bytes_, 1),
                 shown = steady_clock::now()](uint64_t bytes) mutable {
      if (steady_clock::now() - shown < kProgressInterval) return;
      shown = steady_clock::now();
      Print(stderr, "{}: {}% ({} of {} MiB)\n", activity, bytes * 100 / total, bytes >> 20,
            total >> 20);
    };
    return {migrate::FileSource(*file_, offset, show), {.string_bytes = limits_.string_bytes()}};
  }

  const ImportFlags& flags_;
  const std::unique_ptr<FileSystem> file_system_ = NewPosixFileSystem();
  std::unique_ptr<File> file_;
  uint64_t file_bytes_ = 0;
  int64_t hold_seconds_ = 0;
  std::unique_ptr<client::Connection> connection_;
  std::unique_ptr<migrate::Pipeline> target_;
  migrate::DatabaseChoice databases_;
  migrate::TargetLimits limits_;
  migrate::Survey survey_;
};

absl::Status WithOutcome(const absl::Status& status, std::string_view outcome) {
  return {status.code(), fmt::format("{}\n{}", std::string(status.message()), outcome)};
}

}  // namespace

absl::Status Import(const ImportFlags& flags) {
  Importer importer(flags);
  if (const absl::Status status = importer.Check(); !status.ok()) {
    return WithOutcome(status, "Nothing was written.");
  }
  if (const absl::Status status = importer.Load(); !status.ok()) {
    return WithOutcome(
        status, fmt::format("The import is incomplete. Remove the cause, and repeat it with {}.",
                            flags.keep_existing ? "--keep-existing" : "--replace"));
  }
  return absl::OkStatus();
}

}  // namespace kdb

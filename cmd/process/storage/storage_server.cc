#include "cmd/process/storage/storage_server.h"

#include <algorithm>
#include <thread>

#include "cmd/process/disk/disk.h"
#include "cmd/process/memory_watch.h"
#include "cmd/process/process.h"
#include "cmd/process/settings_metric.h"
#include "cmd/process/storage/fit_to_disk.h"
#include "cmd/process/tls_files.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/config/addresses.h"
#include "pkg/datadir/privacy.h"
#include "pkg/datadir/quarantine.h"
#include "pkg/env/private_files.h"
#include "pkg/rocks/read_watch.h"

namespace kdb::process {
namespace {

using std::chrono::milliseconds;

void AddSettings(const StorageProgram& program, config::Settings& s, LogSettings* log,
                 TlsSettings* tls) {
  member::ServerOptions& server = program.server;
  raftnode::Options& raft = server.member.raft;
  s.Add("data-dir", &server.member.data_dir, "Directory of this replica's data (required)");
  AddPortSettings(s, &server.listen);
  s.Add("admin-listen", &server.admin_listen, "host:port of metrics and probes (HTTP)",
        config::IsListenAddress);
  AddTlsSettings(s, tls);
  program.add_settings(s);
  s.AddDuration("tick", &raft.tick,
                "Raft's unit of time. An election starts after 10 to 20 ticks without a leader",
                milliseconds(5), milliseconds(10'000));
  s.AddBytes("segment-size", &raft.wal.segment_bytes, "Size of one file of the Raft log", 1 << 20,
             1 << 30);
  s.AddDuration(
      "fsync-stall", &raft.fsync_stall,
      "A leader steps down if an fsync takes longer than this, and its followers are quicker",
      milliseconds(50), milliseconds(60'000));
  s.Add("accept-data-loss", &raft.accept_data_loss,
        "Start a group's only member although the end of its Raft log is lost. Set it for one "
        "start only");
  s.AddDuration("hash-check", &server.hash_check.every,
                "Pause between cycles in which replicas compare hashes of their data; 0s: never",
                milliseconds(0), milliseconds(7 * 24 * 3600 * 1000));
  AddLogSettings(s, log);
}

// A full server accepts writes again only some way below its limit.
rocks::Options WithLimits(rocks::Options engine, const raftnode::DiskLimits& disk) {
  const uint64_t margin = std::min(disk.full_percent, raftnode::DiskWatch::kMarginPercent);
  engine.disk = {.full_percent = disk.full_percent - margin, .reserve_bytes = disk.min_free_bytes};
  return engine;
}

absl::Status Serve(const StorageProgram& program, const config::Settings& settings,
                   const LogSettings& log, const TlsSettings& tls) {
  member::ServerOptions& server = program.server;
  if (server.member.data_dir.empty()) return absl::InvalidArgumentError("--data-dir is required");
  KDB_ASSIGN_OR_RETURN(server.listen.own_user_only, AdmitsOnlyOwnUser(tls, server.listen.address));
  KeepNewFilesPrivate();
  BlockSignals();
  obs::Logger logger = NewLogger(program.name, log);
  LimitGrpcLog(logger);
  FitToDescriptors(*logger, kStorageDescriptors, "max-connections", &server.listen.max_connections);
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<FileSystem> fs, OpenDisk(server.member.data_dir));
  if (server.member.raft.accept_data_loss) {
    logger->warn("--accept-data-loss is set: remove it after this start, or it hides later losses");
    KDB_RETURN_IF_ERROR(datadir::LiftQuarantineOfLostEnd(*fs, server.member.data_dir));
  }
  SystemClock clock;
  obs::Registry metrics = NewRegistry();
  KDB_ASSIGN_OR_RETURN(const Memory memory, ProcessMemory());
  const MemoryWatch memory_watch(memory, metrics);
  if (program.role == tls::Role::kKv) {
    FitLogRetention(*fs, memory.bytes, settings.IsGiven("log-hold"), server);
  }
  ExportSettings(settings, metrics);
  TlsFiles tls_files(clock, metrics, logger);
  KDB_ASSIGN_OR_RETURN(server.listen.tls, tls_files.ForCluster(tls, program.role));
  rocks::Options engine = program.rocks;
  engine.metrics = &metrics;
  engine.cores = std::thread::hardware_concurrency();
  rocks::ReadWatch reads;
  engine.reads = &reads;
  server.member.raft.oldest_read = [&] { return reads.Oldest(clock.Monotonic()); };
  const member::Environment env{.fs = *fs,
                                .clock = clock,
                                .metrics = metrics,
                                .logger = logger,
                                .open_engine =
                                    [&](const std::string& dir) {
                                      // The program lowers the limits for a small disk when it
                                      // starts.
                                      return rocks::OpenRocksEngine(
                                          *fs, dir, WithLimits(engine, server.member.raft.disk));
                                    },
                                .on_fatal = [&](const absl::Status& s) { Die(*logger, s); },
                                .seed = SystemSeed()};
  KDB_ASSIGN_OR_RETURN(auto running, program.start(env));
  // Only the start has shown that the directory is this server's.
  if (const absl::Status closed = datadir::CloseToOtherUsers(server.member.data_dir);
      !closed.ok()) {
    logger->warn("other users of this machine may be able to read the data ({}): run chmod o= {}",
                 std::string(closed.message()), server.member.data_dir);
  }
  logger->info("serving on {}, metrics on port {}", server.listen.address, running->admin_port());
  WaitForSignal(*logger);
  return absl::OkStatus();
}

absl::Status Run(const StorageProgram& program, int argc, char** argv) {
  LogSettings log;
  TlsSettings tls;
  config::Settings settings(program.name, program.about, kVersion);
  AddSettings(program, settings, &log, &tls);
  KDB_ASSIGN_OR_RETURN(auto outcome, settings.Parse(argc, argv));
  if (outcome == config::Settings::Outcome::kExit) return absl::OkStatus();
  program.server.version = kVersion;
  return Serve(program, settings, log, tls);
}

}  // namespace

int RunStorageServer(const StorageProgram& program, int argc, char** argv) {
  absl::Status status = Run(program, argc, argv);
  return status.ok() ? 0 : Fail(program.name, status);
}

}  // namespace kdb::process

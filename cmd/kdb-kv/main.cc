// kdb-kv: one replica of one shard group.

#include <fmt/format.h>

#include <algorithm>

#include "cmd/kdb-kv/settings.h"
#include "cmd/process/kv_sizes.h"
#include "cmd/process/memory.h"
#include "cmd/process/process.h"
#include "cmd/process/storage/fit_to_disk.h"
#include "cmd/process/storage/storage_server.h"
#include "pkg/server/kv_server.h"

namespace kdb {
namespace {

void FitToMemory(const process::Memory& memory, server::KvOptions* kv, rocks::Options* rocks) {
  const process::KvSizes sizes = process::KvSizesFor(memory);
  rocks->block_cache_bytes = sizes.block_cache;
  rocks->memtable_bytes = sizes.memtable;
  kv->record_cache_bytes = sizes.record_cache;
  kv->key_cache_bytes = sizes.key_cache;
  kv->value_cache_bytes = sizes.value_cache;
  kv->member.raft.log_cache_bytes = sizes.log_cache;
  kv->shard.local.op_memory = sizes.op_memory;
  kv->max_in_flight_bytes = sizes.max_in_flight;
}

std::string Sizes(const server::KvOptions& kv, const rocks::Options& rocks) {
  return fmt::format(
      "block-cache {} MiB, memtable {} MiB, record-cache {} MiB, key-cache {} MiB, "
      "value-cache {} MiB, log-cache {} MiB",
      rocks.block_cache_bytes >> 20, rocks.memtable_bytes >> 20, kv.record_cache_bytes >> 20,
      kv.key_cache_bytes >> 20, kv.value_cache_bytes >> 20, kv.member.raft.log_cache_bytes >> 20);
}

}  // namespace
}  // namespace kdb

int main(int argc, char** argv) {
  kdb::server::KvOptions options;
  options.listen.address = "127.0.0.1:8088";
  options.admin_listen = "127.0.0.1:9088";
  kdb::rocks::Options rocks;
  const absl::StatusOr<kdb::process::Memory> memory = kdb::process::ProcessMemory();
  if (!memory.ok()) return kdb::process::Fail("kdb-kv", memory.status());
  kdb::FitToMemory(*memory, &options, &rocks);
  uint64_t apply_level = kdb::kv::kApplyLevel;
  return kdb::process::RunStorageServer(
      {.name = "kdb-kv",
       .about = "One replica of one ERaftKV shard group.",
       .server = options,
       .rocks = rocks,
       .add_settings =
           [&](auto& settings) { kdb::AddKvSettings(settings, &options, &rocks, &apply_level); },
       .start =
           [&](const auto& env) {
             kdb::kv::LocalSettings& local = options.shard.local;
             local.known_apply_level = static_cast<uint32_t>(apply_level);
             local.max_dirty_bytes = std::max(local.max_dirty_bytes, local.op_memory);
             const kdb::process::DiskSizes disk = kdb::process::FitToDisk(env, options);
             if (options.record_cache_bytes <= kdb::process::KvSizesFor(*memory).record_cache) {
               options.record_cache_bytes = std::min(options.record_cache_bytes, disk.record_cache);
             }
             env.logger->info("{} MiB of memory{}: {}", memory->bytes >> 20,
                              memory->limited ? ", the limit of this process" : "",
                              kdb::Sizes(options, rocks));
             return kdb::server::KvServer::Start(options, env);
           }},
      argc, argv);
}

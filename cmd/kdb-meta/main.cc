// kdb-meta: one replica of the meta group, which keeps the catalog.

#include <chrono>

#include "cmd/process/storage/fit_to_disk.h"
#include "cmd/process/storage/storage_server.h"
#include "pkg/meta/meta_server.h"

int main(int argc, char** argv) {
  kdb::meta::MetaOptions options;
  options.listen.address = "127.0.0.1:8080";
  options.admin_listen = "127.0.0.1:9080";
  options.member.raft.wal.segment_bytes = 4 << 20;
  kdb::rocks::Options rocks{.block_cache_bytes = 8 << 20, .memtable_bytes = 8 << 20};
  return kdb::process::RunStorageServer(
      {.name = "kdb-meta",
       .about = "One replica of ERaftKDB's catalog.",
       .role = kdb::tls::Role::kMeta,
       .server = options,
       .rocks = rocks,
       .add_settings =
           [&](kdb::config::Settings& settings) {
             settings.Add("proxy-admin", &options.proxy_admin,
                          "Accept SHARDGROUP JOIN, LEAVE and MOVE from Redis clients. Set it on "
                          "all meta servers");
             settings.AddDuration("balance-after", &options.reconciler.balance.after,
                                  "How long a group must stay overloaded before the balancer acts",
                                  std::chrono::seconds(1), std::chrono::hours(24));
             settings.AddDuration("balance-rest", &options.reconciler.balance.rest,
                                  "How long the balancer leaves a slot alone after its migration",
                                  std::chrono::seconds(1), std::chrono::hours(30 * 24));
             settings.AddDelay(
                 "finalize-after", &options.reconciler.finalize.after,
                 "How long all servers and proxies must run a new release before the upgrade is "
                 "finalized, which rules out a rollback; never: wait for kdbctl upgrade finalize. "
                 "The longest value of all meta servers counts");
             settings.AcceptVariable("finalize-after");
           },
       .start =
           [&](const auto& env) {
             kdb::process::FitToDisk(env, options);
             return kdb::meta::MetaServer::Start(options, env);
           }},
      argc, argv);
}

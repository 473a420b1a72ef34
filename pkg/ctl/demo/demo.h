// A whole cluster on one machine: servers as supervised child processes (kdbctl demo).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/demo/supervisor.h"
#include "pkg/tls/policy.h"
#include "proto/catalog.pb.h"

namespace kdb::ctl {

struct DemoOptions {
  std::string dir = "kdb-demo";
  uint64_t port = 12306;  // of the first proxy; the others follow at fixed offsets (DemoLayout)
  uint64_t groups = 1;    // the first one gets all slots; the others are spare
  uint64_t replicas = 3;  // of each shard group; meta has three
  uint64_t proxies = 1;
  bool fresh = false;  // remove the directory first
  bool supervise = true;
  std::string script;                 // a transcript to play (transcript.h); empty: none
  bool check = false;                 // stop after the script; an error unless it matched
  std::string binaries;               // directory of the servers' programs
  std::vector<std::string> kv_flags;  // more flags for every kv
  std::vector<std::string> meta_flags;
  std::vector<std::string> proxy_flags;
  tls::Policy tls;  // for its own calls to meta
};

struct DemoProcess {
  std::string name;     // "kv-0" in group 1, "kv-2-0" in group 2
  std::string kind;     // "meta", "kv", "proxy"
  std::string address;  // gRPC; proxies: RESP
  std::string admin;    // HTTP
  std::string kv_api;   // proxies: gRPC
  std::string dir;      // data; proxies: none
  uint64_t gid = 0;     // of a kv server
  ChildSpec spec;
};

// Meta, group 1 and the proxies. All ports are offsets from `port`: proxies +0.., KV API +10..,
// meta +20.., kv +30.., admin of proxies, meta and kv +40.., +50.., +60.. . INVALID_ARGUMENT when
// the options do not fit.
absl::StatusOr<std::vector<DemoProcess>> DemoLayout(const DemoOptions& options);

// The servers of a group after the first. Group 2 has the 20 ports from +70 on, group 3 the
// next 20.
absl::StatusOr<std::vector<DemoProcess>> DemoGroupLayout(const DemoOptions& options, uint64_t gid);

struct DemoGroup {
  uint64_t gid = 0;
  bool leaving = false;  // or abandoned: its servers run, but the demo does not wait for them

  friend bool operator==(const DemoGroup&, const DemoGroup&) = default;
};

// The groups of a run, by id: group 1 unless it is retired, the catalog's groups for which the demo
// `has_data`, and new ones until `count` groups are not leaving.
std::vector<DemoGroup> ChooseDemoGroups(const catalog::Catalog& catalog, uint64_t count,
                                        absl::FunctionRef<bool(uint64_t gid)> has_data);

// The content of demo.json.
std::string DemoState(const DemoOptions& options, const std::vector<DemoProcess>& processes,
                      const std::vector<Supervisor::Child>& children);

// The text that is printed when the cluster serves: every address that a user may want.
std::string HowToConnect(const DemoOptions& options, const std::vector<DemoProcess>& processes);

// Runs in the foreground until SIGINT or SIGTERM (blocked by the caller, with SIGCHLD), or with
// `check` until the script is played. Prints progress to stdout.
absl::Status RunDemo(const DemoOptions& options);

}  // namespace kdb::ctl

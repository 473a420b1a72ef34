// What kdbctl asks of a running cluster, and how it prints the answers.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::ctl {

enum class Output { kText, kJson };

struct ClusterOptions {
  std::vector<std::string> meta;  // seeds
  std::string cluster_id;         // servers of another cluster refuse calls; empty: not checked
  std::chrono::milliseconds timeout{10'000};
  std::chrono::milliseconds connect{10'000};  // to any server; beyond, the address may be wrong
  Output output = Output::kText;
  tls::Policy tls = {};
  bool needs_floor = false;  // see rpc::MetaClientOptions

  rpc::MetaClientOptions ForMeta() const {
    return {.seeds = meta,
            .cluster_id = cluster_id,
            .connect = connect,
            .tls = tls,
            .needs_floor = needs_floor};
  }
};

struct StatusPages {
  std::string text;
  std::string json;
  size_t outages = 0;  // states in which commands fail
};

// Asks all members of the catalog, and formats their answers as `kdbctl status` prints them.
// Without `meta`, the state of an upgrade comes from the catalog alone.
StatusPages StatusOf(const catalog::Catalog& known, const tls::Policy& tls,
                     rpc::MetaClient* meta = nullptr);

// Asks all members of the catalog. True: one of them runs this release.
bool HasUpgradedMember(const catalog::Catalog& catalog, const tls::Policy& tls);

// Each prints to stdout on OK. Errors are the servers'.
class Cluster {
 public:
  explicit Cluster(const ClusterOptions& options);

  // Groups, members, leader, term, lag, slots, keys, bytes, moves, rescues. A member is shown as
  // unknown if it does not answer, or if a server with another directory answers at its address.
  // FAILED_PRECONDITION, with `check`: the printed status names an outage.
  absl::Status Status(bool check = false);
  // Once in a cluster's life: makes the servers at these addresses the meta group.
  absl::Status Bootstrap(const std::vector<std::string>& addresses);
  absl::Status Query();
  absl::Status Register(uint64_t gid, const std::vector<std::string>& addresses);
  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses);
  absl::Status Leave(uint64_t gid);
  absl::Status TransferLeader(uint64_t gid, uint64_t member);
  // proto/meta.proto says what these do.
  absl::Status Cordon(const metapb::CordonRequest& request);
  absl::Status Uncordon(const metapb::UncordonRequest& request);
  // At one server: address of its gRPC port.
  absl::Status SetLogLevel(const std::string& address, const std::string& level);

 private:
  absl::Status Done();

  const ClusterOptions options_;
  rpc::MetaClient meta_;
};

}  // namespace kdb::ctl

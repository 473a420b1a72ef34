// How a meta server's directory is born: by the one Bootstrap call, or by a certificate that
// another server decided (design 3). A certificate is decided when it is durable in the directory
// of one of the servers that Bootstrap names (the smallest address: the same in any order), before
// anybody hears of it; a repeated call goes on with it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/datadir/data_directory.h"
#include "pkg/meta/state_hub.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/call_group.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

// Thread-safe; calls block.
class Founding {
 public:
  // `accept`: as DataDirectory::AcceptBirth, for this server. `directory` and `admin` outlive it.
  using Accept = std::function<absl::Status(const catalog::BirthCertificate&)>;
  Founding(datadir::DataDirectory& directory, rpc::AdminClient& admin, Random random,
           Accept accept);

  // Meta.Bootstrap: the cluster's id once a majority of `addresses` holds the certificate.
  // UNAVAILABLE: servers did not answer; repeat the call. FAILED_PRECONDITION: a directory was born
  // elsewhere.
  absl::StatusOr<std::string> Bootstrap(const metapb::BootstrapRequest& request,
                                        SteadyTime deadline);
  // Ends calls that are passed on, now and later.
  void Cancel() { calls_.Cancel(); }

 private:
  // Identities of the servers that a first call names: each must answer and be passive.
  absl::StatusOr<catalog::BirthCertificate> Propose(const metapb::BootstrapRequest& request);
  absl::Status CheckSameServers(const catalog::BirthCertificate& birth,
                                const std::vector<std::string>& addresses) const;
  absl::StatusOr<std::string> Deliver(const catalog::BirthCertificate& birth);
  absl::StatusOr<std::string> Forward(const std::string& to,
                                      const metapb::BootstrapRequest& request, SteadyTime deadline);
  // The certificate of this directory: `proposal` unless it has one already.
  absl::StatusOr<catalog::BirthCertificate> Decide(const catalog::BirthCertificate& proposal);

  datadir::DataDirectory& directory_;
  rpc::AdminClient& admin_;
  const Accept accept_;
  rpc::CallGroup calls_;

  Mutex mu_;
  Random random_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta

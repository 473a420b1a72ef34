#include "pkg/meta/founding.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/member/member_plan.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/founders.h"
#include "pkg/rpc/channel.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::meta {
namespace {

constexpr std::chrono::milliseconds kFounderTimeout{2000};

absl::Status CheckHeritage(const metapb::BootstrapRequest& request) {
  const std::string& id = request.new_cluster_id();
  if (!id.empty() && (id.size() != 36 || id.find_first_not_of("0123456789abcdef-") != id.npos)) {
    return absl::InvalidArgumentError("a cluster id is a UUID in lower case");
  }
  if (!request.hash_seed().empty() && request.hash_seed_size() != 2) {
    return absl::InvalidArgumentError("a hash seed has two words");
  }
  return absl::OkStatus();
}

}  // namespace

Founding::Founding(datadir::DataDirectory& directory, rpc::AdminClient& admin, Random random,
                   Accept accept)
    : directory_(directory), admin_(admin), accept_(std::move(accept)), random_(random) {}

absl::StatusOr<catalog::BirthCertificate> Founding::Decide(
    const catalog::BirthCertificate& proposal) {
  absl::Status accepted = accept_(proposal);
  datadir::Identity self = directory_.identity();
  // Another one may have come first, and then it counts.
  bool superseded = self.birth && self.birth->SerializeAsString() != proposal.SerializeAsString();
  if (!superseded) KDB_RETURN_IF_ERROR(accepted);
  return *self.birth;
}

absl::StatusOr<std::string> Founding::Bootstrap(const metapb::BootstrapRequest& request,
                                                SteadyTime deadline) {
  const std::vector<std::string> addresses(request.addresses().begin(), request.addresses().end());
  KDB_RETURN_IF_ERROR(CheckHeritage(request));
  if (addresses.empty()) return absl::InvalidArgumentError("list the servers of the meta group");
  KDB_RETURN_IF_ERROR(CheckAddresses(addresses, member::kMaxMembers));
  datadir::Identity self = directory_.identity();
  if (!self.birth) {
    // One server decides, also for calls that name them in another order.
    const std::string& decider = *std::min_element(addresses.begin(), addresses.end());
    auto reply = admin_.Identify({decider}, kFounderTimeout);
    KDB_RETURN_IF_ERROR(reply[0].status());
    if (reply[0]->cluster_id().empty()) {
      KDB_RETURN_IF_ERROR(member::CheckPassive("", 0, decider, {.program = reply[0]->program()}));
    }
    if (reply[0]->uuid() != self.uuid) return Forward(decider, request, deadline);
    const absl::StatusOr<catalog::BirthCertificate> proposal = Propose(request);
    // Else another call was first, and its servers are born.
    if (!directory_.identity().birth) {
      KDB_RETURN_IF_ERROR(proposal.status());
      KDB_RETURN_IF_ERROR(Decide(*proposal).status());
    }
    self = directory_.identity();
  }
  KDB_RETURN_IF_ERROR(CheckSameServers(*self.birth, addresses));
  return Deliver(*self.birth);
}

absl::StatusOr<std::string> Founding::Forward(const std::string& to,
                                              const metapb::BootstrapRequest& request,
                                              SteadyTime deadline) {
  auto stub = metapb::Meta::NewStub(rpc::NewChannel(to, "bootstrap", admin_.tls()));
  rpc::CallContext context(
      calls_, std::max(deadline - std::chrono::steady_clock::now(), SteadyTime::duration::zero()));
  metapb::BootstrapReply reply;
  KDB_RETURN_IF_ERROR(rpc::FromGrpc(stub->Bootstrap(&context, request, &reply)));
  return reply.cluster_id();
}

absl::StatusOr<catalog::BirthCertificate> Founding::Propose(
    const metapb::BootstrapRequest& request) {
  const std::vector<std::string> addresses(request.addresses().begin(), request.addresses().end());
  catalog::BirthCertificate birth;
  {
    MutexLock lock(mu_);
    birth.set_cluster_id(datadir::NewUuid(random_));
    birth.add_hash_seed(random_.Next());
    birth.add_hash_seed(random_.Next());
  }
  if (!request.new_cluster_id().empty()) birth.set_cluster_id(request.new_cluster_id());
  if (!request.hash_seed().empty()) *birth.mutable_hash_seed() = request.hash_seed();
  KDB_ASSIGN_OR_RETURN(const std::vector<catalog::Member> members,
                       IdentifyFounders(admin_, 0, addresses, kFounderTimeout));
  birth.mutable_members()->Assign(members.begin(), members.end());
  return birth;
}

absl::Status Founding::CheckSameServers(const catalog::BirthCertificate& birth,
                                        const std::vector<std::string>& addresses) const {
  std::vector<std::string> members;
  for (const catalog::Member& member : birth.members()) {
    if (member.role() == catalog::Member::VOTER) members.push_back(member.address());
  }
  if (std::set<std::string>(members.begin(), members.end()) ==
      std::set<std::string>(addresses.begin(), addresses.end())) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("this server is already bootstrapped: cluster {} with meta servers {}; use "
                  "these, or servers on empty directories",
                  birth.cluster_id(), fmt::join(members, ",")));
}

absl::StatusOr<std::string> Founding::Deliver(const catalog::BirthCertificate& birth) {
  const datadir::Identity self = directory_.identity();
  // A later member's group lived before it came.
  if (self.self()->role() == catalog::Member::LEARNER) return birth.cluster_id();
  std::vector<std::string> others;
  for (const catalog::Member& member : birth.members()) {
    if (member.uuid() != self.uuid) others.push_back(member.address());
  }
  size_t have = 1;
  // Also one that has taken a founder's place has a certificate, its own.
  auto identities = admin_.Identify(others, kFounderTimeout);
  for (size_t i = others.size(); i-- > 0;) {
    if (!identities[i].ok() || identities[i]->cluster_id() != birth.cluster_id() ||
        identities[i]->gid() != birth.gid()) {
      continue;
    }
    others.erase(others.begin() + static_cast<ptrdiff_t>(i));
    ++have;
  }
  auto replies = admin_.AcceptBirth(others, birth, kFounderTimeout);
  absl::Status first;
  for (const auto& reply : replies) {
    have += reply.ok();
    first.Update(reply.status());
  }
  if (2 * have > static_cast<size_t>(birth.members_size())) return birth.cluster_id();
  return absl::Status(first.code(),
                      fmt::format("only {} of {} meta servers have the membership record: {}", have,
                                  birth.members_size(), std::string(first.message())));
}

}  // namespace kdb::meta

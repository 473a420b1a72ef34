// What a simulated meta server asks of others: rpc::AdminClient's place.
#pragma once

#include <string>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/rpc/admin_calls.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe: for threads in step with the simulation (testing::LockstepExecutor).
class SimAdmin final : public rpc::AdminCalls {
 public:
  // From the machine at `endpoint`, by its clock. Both outlive it.
  SimAdmin(World& world, testing::EndpointId endpoint, const Clock& clock)
      : world_(world), endpoint_(endpoint), clock_(clock) {}

  Replies<shardpb::IdentifyReply> Identify(const std::vector<std::string>& addresses,
                                           Timeout timeout) override;
  Replies<shardpb::AcceptBirthReply> AcceptBirth(const std::vector<std::string>& addresses,
                                                 const catalog::BirthCertificate& certificate,
                                                 Timeout timeout) override;
  Replies<shardpb::StatusReply> Status(const std::vector<std::string>& addresses,
                                       Timeout timeout) override;
  absl::Status OwnSlots(const std::string& address, const shardpb::OwnSlotsRequest& request,
                        Timeout timeout, std::string* leader_hint) override;

  // Of no use here: members are changed at their group's leader (MemberChanges), and so is who
  // leads.
  absl::Status ChangeMembers(const std::string&, const memberpb::ChangeMembersRequest&, Timeout,
                             memberpb::ChangeMembersReply*, std::string*) override {
    return NotSimulated();
  }
  absl::Status ListMembers(const std::string&, const memberpb::ListMembersRequest&, Timeout,
                           memberpb::ListMembersReply*, std::string*) override {
    return NotSimulated();
  }
  absl::Status TransferLeader(const std::string&, const shardpb::TransferLeaderRequest&, Timeout,
                              std::string*) override {
    return NotSimulated();
  }

  // Nobody is asked any more.
  void Cancel() { cancelled_ = true; }

 private:
  static absl::Status NotSimulated() { return absl::UnimplementedError("not simulated"); }
  // `serve` and `calls_per_loss`: as CallServer has them.
  template <typename Reply, typename Serve>
  Replies<Reply> AskAll(const std::vector<std::string>& addresses, Timeout timeout,
                        const Serve& serve, uint64_t calls_per_loss);

  World& world_;
  const testing::EndpointId endpoint_;
  const Clock& clock_;
  bool cancelled_ = false;
};

}  // namespace kdb::sim

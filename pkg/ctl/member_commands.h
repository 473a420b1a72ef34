// kdbctl member: who the members of a group are, and how that changes.
#pragma once

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/rpc/admin_client.h"

namespace kdb::ctl {

struct MemberArgs {
  std::string server;  // any member of the group, asked without meta; empty: meta is asked
  bool wait = false;   // until the new member votes
};

// As `member list` prints it.
std::string FormatMembers(const memberpb::ListMembersReply& group, Output output);
// Whether member `id`, which was logged, votes, and the one it replaces (0: none) does not any
// more; if not, *waits_for says why. FAILED_PRECONDITION: it was removed. A leader that was deposed
// before may answer without knowing it.
absl::StatusOr<bool> HasCome(const memberpb::ListMembersReply& group, uint64_t id,
                             uint64_t replaced, std::string* waits_for);

// Each prints to stdout on OK. Errors are the leader's: proto/member.proto. DEADLINE_EXCEEDED:
// nobody answered, or the member has not taken its place yet; the message says which.
class MemberCommands {
 public:
  MemberCommands(const ClusterOptions& options, const MemberArgs& args);

  absl::Status List(uint64_t gid);
  // Lists meta and all groups that are not abandoned. UNAVAILABLE says which do not answer.
  absl::Status ListAll();
  absl::Status Add(uint64_t gid, const std::string& address);
  absl::Status Replace(uint64_t gid, uint64_t id, const std::string& address);
  absl::Status Remove(uint64_t gid, uint64_t id);
  absl::Status Update(uint64_t gid, uint64_t id, const std::string& address);

 private:
  using Clock = std::chrono::steady_clock;

  memberpb::ChangeMembersRequest Request(uint64_t gid) const;
  absl::StatusOr<uint64_t> Change(const memberpb::ChangeMembersRequest& request);
  absl::StatusOr<memberpb::ListMembersReply> Ask(uint64_t gid, Clock::duration timeout);
  // Asks the server, then whom it names, as often as it says that a repeat makes sense.
  absl::Status AskServer(
      absl::FunctionRef<absl::Status(const std::string& address, std::string* hint)> ask);
  // Returns the seed that is meta's member `id`, if it has moved and no other seed can be asked.
  std::string MovedMetaServer(uint64_t id);
  // FAILED_PRECONDITION: one process answers as the member at its address, and another at
  // `address`.
  absl::Status CheckIsNoCopy(uint64_t gid, uint64_t id, const std::string& address);
  // Says that the member comes, or that it has come.
  absl::Status Come(const memberpb::ChangeMembersRequest& request);
  absl::Status WaitFor(uint64_t gid, uint64_t id, uint64_t replaced);
  absl::Status Say(uint64_t id, const std::string& text) const;
  Clock::duration Left() const;

  const ClusterOptions options_;
  MemberArgs args_;
  const Clock::time_point deadline_;
  rpc::MetaClient meta_;
  rpc::AdminClient admin_{options_.tls};
};

}  // namespace kdb::ctl

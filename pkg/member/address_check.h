// Keeps a cluster that was cloned from disk copies away from the original. A copied catalog names
// the original's servers. So a server neither serves its catalog nor acts on it until it knows that
// its member's address leads to this process. README.md has the cases.
#pragma once

#include <grpcpp/server_context.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/member/this_machine.h"
#include "pkg/obs/limited_log.h"
#include "pkg/raftnode/transport.h"
#include "pkg/rpc/admin_calls.h"

namespace kdb::member {

// Thread-safe.
class AddressCheck {
 public:
  // The pause between two attempts doubles from the first to the second.
  static constexpr std::chrono::milliseconds kFirstPause{10};
  static constexpr std::chrono::milliseconds kLongestPause{500};
  static constexpr std::chrono::seconds kWarnAfter{15};  // gossip may take 10 s to arrive

  struct Place {
    uint64_t gid = 0;
    raftnode::Peer self = {};
    std::vector<std::string> peers = {};  // the addresses of the other members
    bool reached_by_peer = false;         // the member has a leader, or votes, from another server
    std::shared_ptr<const catalog::Catalog> catalog = {};  // may be null, or shared with its source
    absl::Status obstacle = {};                            // not OK: only a peer proves the address
  };
  // The references outlive the check. The functions run on the executor, which calls may block.
  struct Parts {
    uint64_t run = 0;         // of this process
    bool was_member = false;  // at its start; a member that is born later is no copy
    std::function<std::optional<Place>()> place;  // nullopt: not known now
    std::function<void()> on_proven;              // runs once
    rpc::AdminCalls& admin;
    Executor& executor;
    const Clock& clock;
    obs::Logger logger;
    std::function<bool(const std::string&)> leads_here = LeadsToThisMachine;
  };

  explicit AddressCheck(Parts parts);

  // Call it once, when the server listens. The attempts end with the proof.
  void Start();
  // Waits for the attempt that is running. Safe to repeat.
  void Stop() { attempts_.Close(); }
  // The caller `peer`, as gRPC names it, has reached this process at `address`. That proves an
  // address that the server cannot dial itself, such as that of some load balancers.
  void NoteDialled(std::string_view address, std::string_view peer);
  void NoteCall(const grpc::CallbackServerContext& call);

  uint64_t run() const { return parts_.run; }
  // OK from the proof on. Until then UNAVAILABLE, with the cause and the ways out.
  absl::Status status() const;
  // The address of the last attempt; empty before the first one, and after the proof.
  std::string unproven_address() const;
  // Whether another process answered as this member in the last attempt.
  bool found_original() const;

 private:
  struct Finding {
    absl::Status status = {};
    bool found_original = false;
    bool needs_person = false;
  };

  void Attempt(std::chrono::milliseconds pause);
  Finding Examine(const Place& place);
  // Returns the address of a server on another machine, which may resolve the member's name
  // differently. Empty: there is none, or this machine does not define that name itself.
  std::string FindOutsider(const Place& place) const;
  bool WasDialled(const std::string& address, bool from_elsewhere) const;
  bool PeersHaveLeader(const Place& place);

  const Parts parts_;
  obs::LimitedLog warnings_;
  const Clock::Duration started_;

  mutable Mutex mu_;
  Finding finding_ ABSL_GUARDED_BY(mu_);
  std::string address_ ABSL_GUARDED_BY(mu_);
  // The addresses that callers have dialled. True: one of them was on another machine.
  std::map<std::string, bool> dialled_ ABSL_GUARDED_BY(mu_);

  GatedExecutor attempts_;  // last: its tasks use all of the above
};

}  // namespace kdb::member

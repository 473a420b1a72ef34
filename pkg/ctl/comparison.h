// The result of kdbctl compare for one group: merged from the members' replies, and formatted.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "proto/member.pb.h"
#include "proto/shard.pb.h"

namespace kdb::ctl {

struct MemberHash {
  enum class State : uint8_t {
    kSilent,   // it does not answer, or has passed the entry without hashing
    kBehind,   // it has not applied the entry yet
    kHashing,  // it is reading its state
    kEnded,    // with a hash or with a failure
  };

  uint64_t id = 0;
  std::string address = {};
  State state = State::kSilent;
  uint64_t applied = 0;
  std::optional<uint64_t> hash = {};
  std::string trouble = {};  // why it has no hash
};

struct Comparison {
  uint64_t gid = 0;
  uint64_t leader = 0;  // when the check began
  uint64_t index = 0;   // of the entry at which the members hash; 0: not known
  std::vector<MemberHash> members = {};
  std::string trouble = {};  // why the check did not begin

  static Comparison Of(const memberpb::ListMembersReply& group);

  // Takes one reply for each member, in order. Only entries with an index above `after` count.
  void Merge(const std::vector<absl::StatusOr<shardpb::GetHashReportReply>>& replies,
             uint64_t after);
  bool Has(MemberHash::State state) const;
  bool Differs() const;
  // Returns whether every member has a hash.
  bool Complete() const;
};

std::string FormatComparisons(const std::vector<Comparison>& groups, Output output);
// DATA_LOSS: the members of some group differ. UNAVAILABLE: some member has no hash.
absl::Status OutcomeOf(const std::vector<Comparison>& groups);

}  // namespace kdb::ctl

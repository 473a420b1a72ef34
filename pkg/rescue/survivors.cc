#include "pkg/rescue/survivors.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace kdb::rescue {
namespace {

std::pair<uint64_t, uint64_t> EndOfLog(const Answer& answer) {
  return {answer.state.last_term(), answer.state.last_index()};
}

bool HasQuorum(const google::protobuf::RepeatedField<uint64_t>& voters,
               const std::set<uint64_t>& present) {
  return 2 * std::ranges::count_if(voters, [&](uint64_t id) { return present.contains(id); }) >
         voters.size();
}

}  // namespace

std::vector<Answer> SurvivorsOf(const std::string& cluster_id, uint64_t gid,
                                std::span<const Answer> answers) {
  std::vector<Answer> survivors;
  std::set<std::string> seen;  // a server may answer at two addresses
  for (const Answer& answer : answers) {
    const rescuepb::ServerState& state = answer.state;
    if (state.cluster_id() != cluster_id || state.gid() != gid || answer.has_only_files()) continue;
    if (seen.insert(state.uuid()).second) survivors.push_back(answer);
  }
  return survivors;
}

absl::Status CheckCannotElect(uint64_t gid, std::span<const Answer> survivors) {
  std::set<uint64_t> present;
  for (const Answer& survivor : survivors) {
    if (!survivor.state.fenced()) present.insert(survivor.state.member_id());
  }
  if (present.empty()) return absl::OkStatus();
  // Only the member with the newest log could win, so its configuration counts.
  const rescuepb::ServerState& best = std::ranges::max_element(survivors, {}, EndOfLog)->state;
  if (!HasQuorum(best.voters(), present) ||
      (!best.outgoing_voters().empty() && !HasQuorum(best.outgoing_voters(), present))) {
    return absl::OkStatus();
  }
  const bool led = std::ranges::any_of(survivors, [](const Answer& a) { return a.state.leads(); });
  return absl::FailedPreconditionError(fmt::format(
      "group {} {}: members {} answer with their own data, and are a majority. The group needs no "
      "quorum-loss recovery; replace a lost member with kdbctl member replace",
      gid, led ? "has a leader" : "could elect a leader", fmt::join(present, ",")));
}

absl::Status CheckMajorityIsLost(uint64_t gid, std::span<const Answer> survivors) {
  if (absl::Status elects = CheckCannotElect(gid, survivors); !elects.ok()) return elects;
  for (const Answer& survivor : survivors) {
    if (survivor.state.leads()) {
      return absl::FailedPreconditionError(fmt::format("group {} has a leader: member {} at {}",
                                                       gid, survivor.state.member_id(),
                                                       survivor.address));
    }
    if (!survivor.state.running()) {
      return absl::FailedPreconditionError(
          fmt::format("member {} of group {} at {} is still starting", survivor.state.member_id(),
                      gid, survivor.address));
    }
  }
  return absl::OkStatus();
}

catalog::Copy BestCopy(std::span<const Answer> survivors, const catalog::Copy& stored) {
  catalog::Copy best = stored;
  int64_t time_ms = stored.time_ms();
  for (const Answer& survivor : survivors) {
    const rescuepb::ServerState& state = survivor.state;
    if (state.last_index() == 0) continue;
    time_ms = std::max(time_ms, SafeTime(state.whole_until_ms()));
    const std::pair end(best.term(), best.index());
    if (EndOfLog(survivor) < end) continue;
    if (EndOfLog(survivor) == end && best.kind() == catalog::Copy::MEMBER) continue;
    best.set_kind(catalog::Copy::MEMBER);
    best.mutable_member()->set_id(state.member_id());
    best.mutable_member()->set_uuid(state.uuid());
    best.mutable_member()->set_address(survivor.address);
    const bool votes = std::ranges::count(state.voters(), state.member_id()) > 0 ||
                       std::ranges::count(state.outgoing_voters(), state.member_id()) > 0;
    best.mutable_member()->set_role(votes ? catalog::Member::VOTER : catalog::Member::LEARNER);
    best.set_term(state.last_term());
    best.set_index(state.last_index());
    best.set_bytes(state.bytes());
  }
  best.set_time_ms(time_ms);
  return best;
}

}  // namespace kdb::rescue

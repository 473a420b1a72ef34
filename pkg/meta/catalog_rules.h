// What each command does to the catalog: pure functions of the state and the command, the same on
// every replica.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/meta/apply_levels.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Leave retires no id that was never registered once the list is this long.
inline constexpr int kMaxRetired = 10'000;
// Of a catalog that was not changed since its birth: log index 1 is a leader's no-op, so changes
// come later.
inline constexpr uint64_t kBirthVersion = 1;

// The state of a cluster at its birth.
metalog::State InitialState(const catalog::BirthCertificate& birth);

// Notes that the entry at `index` has changed the catalog. Its version is that index plus the
// state's index base, or stays 0 while the group awaits recovery.
void SetVersion(uint64_t index, metalog::State* state);

// Executes `command`, logged at `index`. Every refusal is a result; the state is changed by nothing
// but successes, and the catalog's version is set exactly when the catalog changes.
// Repeating a command changes nothing, but for a cordon: that is another lease.
metalog::Result ApplyCommand(const metalog::Command& command, uint64_t index,
                             metalog::State* state);

// The semantics that `command` needs: those that brought its kind, or the meaning that it has now.
uint32_t LevelOf(const metalog::Command& command);

// The apply level that is in force.
uint32_t LevelOf(const catalog::Catalog& catalog);

// nullptr when there is none.
const catalog::Group* FindGroup(const metalog::State& state, uint64_t gid);
const catalog::BirthCertificate* FindBirth(const metalog::State& state, uint64_t gid);
// The address of a member; empty when the group has no such member.
std::string AddressOf(const catalog::Group& group, uint64_t member);
std::vector<std::string> AddressesOf(const catalog::Group& group);
// The same, that of `leader` first: it is named twice, or an empty one is.
std::vector<std::string> LeaderFirst(const catalog::Group& group, uint64_t leader);
// The refusal of a call that names others than the group's servers.
absl::Status OtherServers(const catalog::Group& group);

}  // namespace kdb::meta

// For tests that must hold with key locks and with slot locks, whichever group is the home.
#pragma once

#include <array>
#include <span>
#include <string>
#include <vector>

#include "pkg/rounds/cluster_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::rounds {

struct LockingCase {
  const char* name;
  bool locks_keys;
  std::array<uint64_t, 3> gids;  // of first_, second_ and third_
  uint32_t level;
};

// With slot locks, the home is always the highest group.
inline constexpr LockingCase kLockingCases[] = {
    {"Slots", false, {1, 2, 3}, kv::kApplyLevel},
    {"SlotsAtTheFloor", false, {1, 2, 3}, shard::kFloor.groups},
    {"KeysWithHighHome", true, {1, 2, 3}, kv::kApplyLevel},
    {"KeysWithLowHome", true, {3, 2, 1}, kv::kApplyLevel},
    {"KeysAtTheFloor", true, {2, 3, 1}, shard::kFloor.groups}};

inline std::string NameOfCase(const ::testing::TestParamInfo<LockingCase>& info) {
  return info.param.name;
}

// An op's home is the last of first_, second_ and third_ that it uses. The others lend.
class LockingTest : public RoundsTest, public ::testing::WithParamInterface<LockingCase> {
 protected:
  struct Party {
    uint64_t gid;
    std::string key;
    std::string other_key;  // in another slot
  };

  LockingTest() : RoundsTest(GetParam().level) {}

  // Runs the commands as one op, which replies with an array. All their arguments are keys.
  std::string& Together(const std::vector<Words>& commands, routing::ClientHandle& client,
                        Proxy* proxy = nullptr) {
    if (GetParam().locks_keys) return SendTransaction(commands, client, proxy);
    // The text does not prove which keys it uses, so the script needs their whole slots.
    std::string script = "return {";
    Words keys;
    for (const Words& command : commands) {
      script += "redis.call('" + command.front() + "'";
      for (const std::string& key : std::span(command).subspan(1)) {
        keys.push_back(key);
        script += ", KEYS[" + std::to_string(keys.size()) + "] .. ''";
      }
      script += "),";
    }
    Words words{"EVAL", script + "}", std::to_string(keys.size())};
    words.insert(words.end(), keys.begin(), keys.end());
    return Send(words, client, proxy);
  }
  std::string& Together(const std::vector<Words>& commands) {
    return Together(commands, clients_.emplace_back());
  }
  std::string& Increment(const Words& keys, routing::ClientHandle& client, Proxy* proxy = nullptr) {
    std::vector<Words> commands;
    for (const std::string& key : keys) commands.push_back({"INCR", key});
    return Together(commands, client, proxy);
  }
  std::string& Increment(const Words& keys) { return Increment(keys, clients_.emplace_back()); }

  using RoundsTest::group;
  TestGroup& group(const Party& party) { return group(party.gid); }

  const Party first_ = PartyOf(0), second_ = PartyOf(1), third_ = PartyOf(2);

 private:
  // With key locks, the owner of the key with the highest checksum is the home (Draft::KeyOfHome).
  static Party PartyOf(uint32_t rank) {
    const uint64_t gid = GetParam().gids.at(rank);
    Words keys;
    for (int nth = 0; keys.size() < 2; ++nth) {
      const std::string key = KeyAt(gid, nth);
      const bool has_rank = static_cast<uint32_t>(shard::KeyIdOf(key)) >> 30 == rank;
      if (has_rank && (keys.empty() || shard::SlotOf(key) != shard::SlotOf(keys[0]))) {
        keys.push_back(key);
      }
    }
    return {gid, keys[0], keys[1]};
  }
};

}  // namespace kdb::rounds

#include "pkg/routing/router_errors.h"

#include <fmt/format.h>

#include "pkg/shard/feature_versions.h"

namespace kdb::routing {
namespace {

std::string What(Awaited awaited, std::string_view where) {
  switch (awaited) {
    case Awaited::kCatalog:
      return fmt::format("no catalog to find the owner of {}", where);
    case Awaited::kUsers:
      return "no catalog to find the users and the owners of slots";
    case Awaited::kAnyOwner:
      return "no owner for any slot";
    case Awaited::kOwner:
      return fmt::format("no owner for {}", where);
    case Awaited::kFormerOwner:
      return fmt::format("{} has migrated, and its former owner did not answer", where);
    case Awaited::kTransfer:
      return fmt::format("{} is migrating, and no group accepted its commands", where);
    case Awaited::kAdmission:
      return fmt::format(
          "{} is migrating, or its database is near its limit; no group accepted the write", where);
    case Awaited::kLeader:
      return fmt::format("no leader for {}", where);
    case Awaited::kCopy:
      return fmt::format("a key of {} is being renamed or copied, which did not finish", where);
    case Awaited::kLoan:
      return fmt::format("{} is locked by a cross-shard transaction, which did not finish", where);
    case Awaited::kRoundLeader:
      return fmt::format("the command for {} needs several shard groups, and one had no leader",
                         where);
    case Awaited::kRoundSlots:
      return fmt::format(
          "the command for {} needs several shard groups, and one could not lock its slots", where);
    case Awaited::kRounds:
      return fmt::format(
          "the command for {} had to wait for other cross-shard transactions, which did not finish",
          where);
    case Awaited::kRuns:
      return fmt::format("the command for {} did not get all its data from other shard groups",
                         where);
    case Awaited::kEntry:
      return fmt::format("the shard group of {} was busy with other commands, which did not finish",
                         where);
    case Awaited::kRoom:
      return fmt::format("no room for the reply from {} (setting max-output-total)", where);
    case Awaited::kMemory:
      return "no room for the command in the proxy (setting max-queued)";
    case Awaited::kTurn:
      return fmt::format(
          "the command for {} had to wait for earlier commands on this connection, which were not "
          "answered",
          where);
    case Awaited::kAnswer:
      return fmt::format("no answer for {}", where);
  }
  return {};
}

}  // namespace

std::string Whereabouts(const ShardOp& op, uint64_t gid) {
  if (!op.slots.empty() && !op.for_all_groups()) return fmt::format("slot {}", op.slots.front());
  return gid == 0 ? "a slot" : fmt::format("shard group {}", gid);
}

std::string TimeoutText(Awaited awaited, std::string_view where, Clock::Duration deadline) {
  return fmt::format("TIMEOUT {} within {:g} s; nothing was executed", What(awaited, where),
                     Seconds(deadline));
}

std::string BelowFloorText(uint64_t gid, uint32_t level) {
  return fmt::format("TIMEOUT {}; nothing was executed",
                     std::string(shard::CheckFloor(gid, level).message()));
}

std::string DamageNote(uint64_t gid) {
  return fmt::format(". A member of shard group {} has damaged data: run kdbctl status", gid);
}

std::string LateText(std::string_view where, uint64_t gid, Clock::Duration deadline) {
  return fmt::format(
      "TIMEOUT the command for {} reached shard group {} after its deadline of {:g} s; "
      "nothing was executed",
      where, gid, Seconds(deadline));
}

std::string UnansweredText(std::string_view where, Clock::Duration deadline) {
  return fmt::format(
      "UNKNOWN no answer for {} within {:g} s; the command may or may not have been executed",
      where, Seconds(deadline));
}

std::string ForgottenText(uint64_t gid) {
  return fmt::format(
      "UNKNOWN shard group {} no longer has the outcome of the command; it may or may not have "
      "been executed",
      gid);
}

std::string UnsettledText(uint64_t home) {
  return fmt::format(
      "UNKNOWN shard group {} or another group in the cross-shard transaction did not answer; the "
      "command is executed completely or not at all",
      home);
}

std::string PartlyText(std::string_view failure) {
  return fmt::format("UNKNOWN part of the command was executed, another part was not ({})",
                     failure);
}

std::string SuspectReadReply(uint64_t gid) {
  return fmt::format(
      "-TIMEOUT a server of shard group {} went away twice during this read; nothing was executed. "
      "If the server ran out of memory, read less data per command\r\n",
      gid);
}

std::string NotForShardsReply(std::string_view command) {
  return fmt::format("-ERR '{}' does not run on shards\r\n", command);
}

std::string RetiredReply(uint64_t gid) {
  return fmt::format("-ERR shard group {} has left the cluster; nothing was executed\r\n", gid);
}

std::string RescueReply(uint64_t gid) {
  return fmt::format(
      "-CLUSTERDOWN shard group {} is in quorum-loss recovery; nothing was executed. Try again "
      "later\r\n",
      gid);
}

std::string AbandonedText(uint64_t gid, bool in_round) {
  return fmt::format(
      "UNKNOWN shard group {} was lost and is in quorum-loss recovery; the command may or may not "
      "have been executed{}",
      gid, in_round ? ", perhaps in part" : "");
}

std::string UpgradeReply(const redis::Command& command, uint32_t level, uint64_t gid) {
  return fmt::format(
      "-ERR {}'{}' is not available yet: the upgrade of shard group {} is not finished; run kdbctl "
      "upgrade finalize\r\n",
      command.level <= level ? "this form of " : "", command.name, gid);
}

std::string LongKeyReply(size_t bytes, size_t limit) {
  return fmt::format(
      "-ERR a key of {} bytes exceeds the limit of {} bytes (setting max-key); the command was not "
      "executed\r\n",
      bytes, limit);
}

std::string LongTransactionReply(size_t bytes, size_t limit) {
  return fmt::format(
      "-ERR a transaction of {} bytes exceeds the limit of {} bytes; nothing was executed. "
      "Send fewer commands at once\r\n",
      bytes, limit);
}

}  // namespace kdb::routing

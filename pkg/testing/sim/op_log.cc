#include "pkg/testing/sim/op_log.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

namespace kdb::sim {
namespace {

constexpr size_t kShownBytes = 100;
// With sound clocks a command is given up at its deadline, or before it by what its proxy's idea of
// log time lags behind: an answer that tells it is under way for 5.5 s at most (Connection::Open),
// and is behind by little more than a second itself.
constexpr std::chrono::seconds kEarliest{8};

// A reply as a trace shows it: on one line, not too long.
std::string Shown(std::string_view reply) {
  std::string out;
  for (char c : reply.substr(0, kShownBytes)) {
    if (c == '\n') out.push_back(' ');
    if (c != '\r' && c != '\n') out.push_back(c);
  }
  return reply.size() > kShownBytes ? out + "..." : out;
}

std::optional<std::string> Value(const resp::Reply& reply) {
  switch (reply.type) {
    case resp::Reply::Type::kNull:
      return std::nullopt;
    case resp::Reply::Type::kInteger:
      return std::to_string(reply.integer);
    default:
      return std::string(reply.text);
  }
}

bool IsSkew(const Scenario& scenario, std::string_view error) {
  return scenario.Has(Fault::kClock) && error.find("clocks") != error.npos;
}

}  // namespace

// Faults delay the apply level that rounds need, and set the groups' log times apart.
bool IsRefusedRound(const Scenario& scenario, std::string_view error) {
  auto has = [error](std::string_view text) { return error.find(text) != error.npos; };
  const bool below_loan_level = has("the upgrade of one is not finished") ||
                                has("belongs to another shard group; nothing was written");
  return below_loan_level || (!scenario.rounds && has("CROSSSLOT ")) || IsSkew(scenario, error);
}

size_t OpLog::Begin(std::string client, std::vector<std::string> args) {
  world_.trace.Note(client, "#{} {}", calls_.size(), fmt::join(args, " "));
  calls_.push_back(
      {.client = std::move(client), .args = std::move(args), .call = world_.loop.Now().count()});
  return calls_.size() - 1;
}

Outcome OpLog::Answer(size_t number, std::string_view reply) {
  Call& call = calls_[number];
  world_.trace.Note(call.client, "#{} -> {}", number, Shown(reply));
  if (std::exchange(call.answered, true)) {
    world_.Problem(fmt::format("call #{} was answered twice", number));
    return call.outcome;
  }
  std::optional<resp::Reply> decoded = resp::ReadReply(reply);
  if (!decoded.has_value()) {
    world_.Problem(fmt::format("call #{}: no reply: {}", number, Shown(reply)));
  } else {
    Decode(call, *decoded);
  }
  return call.outcome;
}

void OpLog::CheckDeadline(const Call& call) const {
  const auto age = world_.loop.Now() - std::chrono::nanoseconds(call.call);
  const auto deadline = world_.scenario.router.deadline;
  if (age + kEarliest >= deadline || world_.scenario.Has(Fault::kClock)) return;
  world_.Problem(fmt::format("{} was given up after {} ms of {}", fmt::join(call.args, " "),
                             age / std::chrono::milliseconds(1), deadline.count()));
}

void OpLog::Decode(Call& call, const resp::Reply& reply) {
  if (reply.type == resp::Reply::Type::kError) {
    if (reply.text.starts_with("UNKNOWN ")) return;
    if (reply.text.starts_with("TIMEOUT ")) {
      call.outcome = Outcome::kNothing;
      // A proxy gives a large read up at once if two of its connections break during it.
      if (reply.text.find("went away twice") == reply.text.npos) CheckDeadline(call);
      return;
    }
    // Commands with several keys are cut for old groups, so only wrong clocks may fail them.
    const bool several_keys = call.args.size() > 2 || call.args[0] == "wide-mget";
    const bool skewed = several_keys && IsSkew(world_.scenario, reply.text);
    if (skewed || (call.args[0] == "incr" && IsRefusedRound(world_.scenario, reply.text))) {
      call.outcome = Outcome::kNothing;
      call.refused = true;
      return;
    }
    // A server's own op-memory may be too small for Lua.
    if (world_.scenario.own_settings && (call.args[0] == "eval" || call.by_script) &&
        (reply.text.find("(op-memory)") != reply.text.npos ||
         reply.text.find("MiB of memory") != reply.text.npos)) {
      call.outcome = Outcome::kNothing;
      call.refused = true;
      return;
    }
    // A group's leader raises the apply level when it has heard from all members, which faults
    // delay. Simulation sees to it that this happens in the end.
    if ((world_.scenario.upgrades || !world_.scenario.faults.empty()) &&
        IsUpgradeReply(reply.text)) {
      call.outcome = Outcome::kNothing;
      return;
    }
    return world_.Problem(fmt::format("{} got {}", fmt::join(call.args, " "), reply.text));
  }
  call.outcome = Outcome::kDone;
  ++done_;
  call.ret = world_.loop.Now().count();
  if (reply.type != resp::Reply::Type::kArray) {
    call.results.push_back(Value(reply));
    return;
  }
  for (const resp::Reply& element : reply.elements) {
    call.results.push_back(Value(element));
    if (element.type != resp::Reply::Type::kError) continue;
    world_.Problem(fmt::format("{} got {}", fmt::join(call.args, " "), element.text));
  }
}

}  // namespace kdb::sim

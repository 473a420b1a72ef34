#include "pkg/testing/sim/op_log.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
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

}  // namespace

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

void OpLog::DecodeError(Call& call, std::string_view error) {
  const Scenario& scenario = world_.scenario;
  const Troubles& troubles = world_.troubles;
  const Troubles::Time began(call.call);
  // Commands with several keys are cut if a proxy has no `rounds`, so only wrong clocks may fail
  // them.
  const bool several_keys = call.args.size() > 2 || call.args[0] == "wide-mget";
  // A server's own op-memory may be too small for Lua.
  const bool lacks_memory = scenario.own_settings && (call.args[0] == "eval" || call.by_script) &&
                            (Mentions(error, "(op-memory)") || Mentions(error, "MiB of memory"));
  call.refused = lacks_memory || (several_keys && troubles.ExcusesSkew(scenario, began, error)) ||
                 (call.args[0] == "incr" && troubles.ExcusesRefusal(scenario, began, error));
  if (error.starts_with("UNKNOWN ")) call.refused = false;
  // A scan is many commands, and only the last one has timed out.
  const Troubles::Time last_began =
      call.args[0] == "scan" ? std::max(began, world_.loop.Now() - scenario.router.deadline)
                             : began;
  const bool excused = call.refused || troubles.ExcusesSilence(scenario, last_began, error);
  if (!excused) world_.Problem(fmt::format("{} got {}", fmt::join(call.args, " "), error));
  if (!error.starts_with("UNKNOWN ")) call.outcome = Outcome::kNothing;
  // A proxy gives a large read up at once if two of its connections break during it.
  if (error.starts_with("TIMEOUT ") && !Mentions(error, "went away twice")) {
    CheckDeadline(call);
  }
}

void OpLog::Decode(Call& call, const resp::Reply& reply) {
  if (reply.type == resp::Reply::Type::kError) return DecodeError(call, reply.text);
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

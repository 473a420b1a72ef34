// CLIENT KILL, PAUSE and UNPAUSE, which cover all proxies.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/redis/arguments.h"
#include "pkg/redis/parse.h"

namespace kdb::proxy {
namespace {

struct KillFilter : ClientFilter {
  bool skips_caller = true;
};

absl::Status BadKill(std::string_view why) {
  return absl::InvalidArgumentError(fmt::format("ERR {}", why));
}

absl::Status ParseKillOption(redis::Arguments& rest, const Users& users, KillFilter& filter) {
  if (rest.Option("ID", 1)) {
    const std::optional<int64_t> id = redis::ParseInteger(rest.Next());
    if (id.value_or(0) < 1) return BadKill("client-id should be greater than 0");
    filter.ids = {static_cast<uint64_t>(*id)};
  } else if (rest.Option("MAXAGE", 1)) {
    const std::optional<int64_t> age = redis::ParseInteger(rest.Next());
    if (!age) return BadKill("maxage is not an integer or out of range");
    if (*age < 1) return BadKill("maxage should be greater than 0");
    filter.min_age_seconds = *age;
  } else if (rest.Option("TYPE", 1)) {
    const std::string_view type = rest.Next();
    filter.type = redis::ToLower(type);
    if (!IsClientType(*filter.type)) return BadKill(fmt::format("Unknown client type '{}'", type));
  } else if (rest.Option("ADDR", 1)) {
    filter.address = rest.Next();
  } else if (rest.Option("LADDR", 1)) {
    filter.local_address = rest.Next();
  } else if (rest.Option("USER", 1)) {
    const std::string_view user = rest.Next();
    if (users.Find(user) == nullptr) return BadKill(fmt::format("No such user '{}'", user));
    filter.user = user;
  } else if (rest.Option("SKIPME", 1)) {
    filter.skips_caller = rest.Option("YES");
    if (!filter.skips_caller && !rest.Option("NO")) return redis::SyntaxError();
  } else {
    return redis::SyntaxError();
  }
  return absl::OkStatus();
}

absl::StatusOr<KillFilter> ParseKill(std::span<const std::string_view> args, const Users& users) {
  KillFilter filter;
  if (args.size() == 3) {
    filter.address = args[2];
    filter.skips_caller = false;
    return filter;
  }
  for (redis::Arguments rest(args.subspan(2)); !rest.done();) {
    KDB_RETURN_IF_ERROR(ParseKillOption(rest, users, filter));
  }
  return filter;
}

void ClientKill(LocalCall& call) {
  const absl::StatusOr<KillFilter> filter = ParseKill(call.args, call.proxy.users);
  if (!filter.ok()) return call.reply.Error(redis::ErrorText(filter.status()));
  const Clock::Duration now = call.proxy.clock.Monotonic();
  const bool kills_caller = !filter->skips_caller && filter->Matches(call.client, now);
  if (kills_caller) call.CloseAfterReply();
  ClientRequest request{ClientRequest::Verb::kKill, *filter};
  request.filter.except_id = call.client.id;
  auto reply = [kills_caller, by_address = call.args.size() == 3,
                done = call.Later()](const ClientAnswer& others) mutable {
    const uint64_t killed = others.count + (kills_caller ? 1 : 0);
    if (!by_address) return done(fmt::format(":{}\r\n", killed));
    done(killed > 0 ? "+OK\r\n" : "-ERR No such client\r\n");
  };
  call.proxy.cluster_clients.Run(call.client.id, std::move(request), std::move(reply));
}

// A caller that gets OK may go on to switch its writers over, so a missing proxy is an error. The
// other proxies keep the change, because undoing a pause would also end earlier ones.
void ChangePause(LocalCall& call, ClientRequest request) {
  auto reply = [done = call.Later()](const ClientAnswer& answer) mutable {
    if (answer.missing_proxies == 0) return done("+OK\r\n");
    done(
        "-ERR not every proxy has confirmed this command, and only those that did are known to "
        "obey it; "
        "a proxy is stalled, or no shard group has a leader\r\n");
  };
  call.proxy.cluster_clients.Run(call.client.id, std::move(request), std::move(reply));
}

void ClientPauseCommand(LocalCall& call) {
  if (call.args.size() > 4) return ReplyBadSubcommand(call);
  const std::string mode = call.args.size() == 4 ? redis::ToLower(call.args[3]) : "all";
  if (mode != "all" && mode != "write") {
    return call.reply.Error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  }
  const std::optional<int64_t> millis = redis::ParseInteger(call.args[2]);
  if (!millis) return call.reply.Error("ERR timeout is not an integer or out of range");
  if (*millis < 0) return call.reply.Error("ERR timeout is negative");
  const auto length = std::min(std::chrono::milliseconds(*millis), kLongestPause);
  using Verb = ClientRequest::Verb;
  ChangePause(call, {mode == "all" ? Verb::kPauseAll : Verb::kPauseWrites, {}, length});
}

void ClientUnpause(LocalCall& call) { ChangePause(call, {ClientRequest::Verb::kUnpause, {}}); }

}  // namespace

std::span<const LocalRow> ClientControlRows() {
  static constexpr LocalRow kRows[] = {
      {"client|kill", ClientKill},
      {"client|pause", ClientPauseCommand},
      {"client|unpause", ClientUnpause},
  };
  return kRows;
}

}  // namespace kdb::proxy

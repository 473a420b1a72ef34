// CLIENT and its subcommands.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/proxy/commands/local_command.h"
#include "pkg/redis/parse.h"

namespace kdb::proxy {
namespace {

int64_t WholeSeconds(Clock::Duration d) {
  return std::chrono::duration_cast<std::chrono::seconds>(d).count();
}

// As Redis 7.2 writes them.
std::string Flags(const ClientInfo& c) {
  std::string flags;
  if (c.monitor) flags += 'O';
  if (c.subscribed()) flags += 'P';
  if (c.queued >= 0) flags += 'x';
  if (c.blocked || c.paused) flags += 'b';
  if (c.tracking.on) flags += 't';
  if (c.tracking.redirect_broken) flags += 'R';
  if (c.tracking.broadcast) flags += 'B';
  if (c.no_evict) flags += 'e';
  if (c.no_touch) flags += 'T';
  return flags.empty() ? "N" : flags;
}

void Id(LocalCall& call) { call.reply.Integer(static_cast<int64_t>(call.client.id)); }

void GetName(LocalCall& call) {
  if (call.client.name.empty()) return call.reply.Null();
  call.reply.Bulk(call.client.name);
}

void SetName(LocalCall& call) {
  std::string error = CheckName("Client names", call.args[2]);
  if (!error.empty()) return call.reply.Error(error);
  call.client.name = call.args[2];
  call.reply.Ok();
}

void SetInfo(LocalCall& call) {
  std::string_view option = call.args[2];
  bool is_name = redis::EqualsIgnoreCase(option, "lib-name");
  if (!is_name && !redis::EqualsIgnoreCase(option, "lib-ver")) {
    return call.reply.Error(fmt::format("ERR Unrecognized option '{}'", option));
  }
  std::string error = CheckName(option, call.args[3]);
  if (!error.empty()) return call.reply.Error(error);
  (is_name ? call.client.lib_name : call.client.lib_version) = call.args[3];
  call.reply.Ok();
}

void OwnInfo(LocalCall& call) {
  std::string line = DescribeClient(call.client, call.proxy.clock.Monotonic());
  call.reply.Verbatim("txt", line + "\n");
}

// The error's text, or empty.
std::string ParseListFilter(std::span<const std::string_view> args, ClientFilter* filter) {
  if (args.size() == 2) return {};
  if (redis::EqualsIgnoreCase(args[2], "type") && args.size() == 4) {
    std::string type = redis::ToLower(args[3]);
    if (!IsClientType(type)) {
      return fmt::format("ERR Unknown client type '{}'", args[3].substr(0, args[3].find('\0')));
    }
    filter->type = std::move(type);
    return {};
  }
  if (!redis::EqualsIgnoreCase(args[2], "id") || args.size() < 4) return "ERR syntax error";
  for (std::string_view arg : args.subspan(3)) {
    std::optional<int64_t> id = redis::ParseInteger(arg);
    if (!id.has_value()) return "ERR Invalid client ID";
    filter->ids.push_back(static_cast<uint64_t>(*id));
  }
  std::ranges::sort(filter->ids);
  filter->ids.erase(std::unique(filter->ids.begin(), filter->ids.end()), filter->ids.end());
  return {};
}

void List(LocalCall& call) {
  ClientFilter filter;
  if (std::string error = ParseListFilter(call.args, &filter); !error.empty())
    return call.reply.Error(error);
  auto reply = [version = call.client.version,
                done = call.Later()](const ClientAnswer& answer) mutable {
    std::string text;
    for (const ClientAnswer::Line& line : answer.lines) text.append(line.text).append("\n");
    std::string out;
    resp::ReplyWriter(version, out).Verbatim("txt", text);
    done(std::move(out));
  };
  call.proxy.cluster_clients.Run(call.client.id, {ClientRequest::Verb::kList, std::move(filter)},
                                 std::move(reply));
}

void Unblock(LocalCall& call) {
  if (call.args.size() > 4) return ReplyBadSubcommand(call);
  const std::string reason = call.args.size() == 4 ? redis::ToLower(call.args[3]) : "timeout";
  if (reason != "timeout" && reason != "error") {
    return call.reply.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  const absl::StatusOr<int64_t> id = redis::IntegerArgument(call.args[2]);
  if (!id.ok()) return call.reply.Error(redis::ErrorText(id.status()));
  const ClientRequest::Verb verb =
      reason == "error" ? ClientRequest::Verb::kUnblockWithError : ClientRequest::Verb::kUnblock;
  call.proxy.cluster_clients.Run(call.client.id, {verb, {.ids = {static_cast<uint64_t>(*id)}}},
                                 [done = call.Later()](const ClientAnswer& answer) mutable {
                                   done(answer.count > 0 ? ":1\r\n" : ":0\r\n");
                                 });
}

void Reply(LocalCall& call) {
  std::string mode = redis::ToLower(call.args[2]);
  if (mode == "on") {
    call.client.reply_mode = ReplyMode::kOn;
    return call.reply.Ok();
  }
  if (mode == "off") {
    call.client.reply_mode = ReplyMode::kOff;
  } else if (mode == "skip") {
    if (call.client.reply_mode != ReplyMode::kOff) call.client.reply_mode = ReplyMode::kSkipNext;
  } else {
    return call.reply.Error("ERR syntax error");
  }
  call.reply.Ok();  // not sent: the new mode holds for this command too
}

void SetSwitch(LocalCall& call, bool* value) {
  std::string mode = redis::ToLower(call.args[2]);
  if (mode != "on" && mode != "off") return call.reply.Error("ERR syntax error");
  *value = mode == "on";
  call.reply.Ok();
}

void NoEvict(LocalCall& call) { SetSwitch(call, &call.client.no_evict); }
void NoTouch(LocalCall& call) { SetSwitch(call, &call.client.no_touch); }

}  // namespace

// It has Redis 7.0's fields. Those that a proxy has no notion of are 0.
std::string DescribeClient(const ClientInfo& client, Clock::Duration now) {
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} qbuf={} "
      "qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl={} oll=0 omem=0 tot-mem={} events=r "
      "cmd={} "
      "user={} redir={} resp={} lib-name={} lib-ver={}",
      client.id, client.address, client.local_address, client.fd, client.name,
      WholeSeconds(now - client.since), WholeSeconds(now - client.last_command_at), Flags(client),
      client.database, client.subscriptions[0], client.subscriptions[1], client.subscriptions[2],
      client.queued, client.input_bytes, client.output_bytes,
      client.input_bytes + client.output_bytes, client.last_command, client.login.name(),
      client.tracking.shown_redirect(), static_cast<int>(client.version), client.lib_name,
      client.lib_version);
}

std::span<const LocalRow> ClientRows() {
  static constexpr LocalRow kRows[] = {
      {"client|getname", GetName},  {"client|help", ReplyHelp},  {"client|id", Id},
      {"client|info", OwnInfo},     {"client|list", List},       {"client|no-evict", NoEvict},
      {"client|no-touch", NoTouch}, {"client|reply", Reply},     {"client|setinfo", SetInfo},
      {"client|setname", SetName},  {"client|unblock", Unblock},
  };
  return kRows;
}

}  // namespace kdb::proxy

#include "pkg/rpc/channel.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "pkg/base/host_port.h"
#include "pkg/net/dns_client.h"
#include "pkg/net/name_relay.h"
#include "pkg/rpc/credentials.h"
#include "pkg/rpc/refusals.h"

namespace kdb::rpc {
namespace {

constexpr char kLeaderKey[] = "kdb-leader";
constexpr char kUnreachable[] = "kdb.unreachable";  // a payload: answers of servers have none
// For a connection and gRPC's handshake: both take a round trip or two, on a busy machine much
// longer, and a lost packet costs a second.
constexpr int kConnectTimeoutMs = 2000;

// A server that refuses a peer's TLS, or its lack of TLS, can only close the connection.
std::string WithLikelyCause(const std::string& why) {
  auto has = [&why](const char* part) { return absl::StrContains(why, part); };
  const std::string advice =
      ", like a proxy's port for Redis clients; give the port of a meta or kv server";
  if (has("ALPN")) return "the port speaks TLS but not gRPC" + advice;
  if (has("Failed parsing HTTP/2")) return "the port does not speak gRPC" + advice;
  if (has("andshake") || has("SSL")) {
    return why + " (is TLS on there, and do both sides trust the same CA?)";
  }
  if (has("http1.x")) return "the port requires TLS, or does not serve gRPC";
  if (!has("Socket closed") && !has("reset by peer") && !has("Broken pipe")) return why;
  return why +
         " (the server may require TLS, or trust another CA: check --tls-dir. Without TLS, it may "
         "admit only root and its own user: see its log)";
}

// The address for which TargetOf made `relayed`. Any other is returned as it is.
std::string WithoutRelay(const std::string& relayed) {
  const size_t port = relayed.rfind(".:");
  if (port == std::string::npos) return relayed;
  return net::HostOfRelayed(relayed.substr(0, port)) + relayed.substr(port + 1);
}

// gRPC's "failed to connect to all addresses; last error: UNKNOWN: ipv4:10.0.0.1:80: ... REASON"
// and "DNS resolution failed for name:80: ... REASON" as Unreachable. OK: it says something else.
absl::Status ConnectError(const std::string& message) {
  for (std::string_view start : {"last error: UNKNOWN: ", "last error: UNAVAILABLE: ",
                                 "last error: INTERNAL: ", "DNS resolution failed for "}) {
    const size_t at = message.find(start);
    if (at == std::string::npos) continue;
    const std::string text =
        absl::StrReplaceAll(message.substr(at + start.size()),
                            {{"ipv4:", ""}, {"ipv6:", ""}, {"%5B", "["}, {"%5D", "]"}});
    const size_t end = text.find(": "), reason = text.rfind(": ");
    if (end == std::string::npos) continue;
    const std::string why = text.substr(reason + 2);
    const bool late =
        why == "tcp handshaker shutdown" || why.starts_with("connection attempt timed out");
    return Unreachable(WithoutRelay(text.substr(0, end)),
                       late ? "timed out" : WithLikelyCause(why));
  }
  return absl::OkStatus();
}

bool IsName(const std::string& address) {
  return !address.starts_with('[') &&
         std::any_of(address.begin(), address.end(), absl::ascii_isalpha);
}

// If /etc/hosts lists only one family, gRPC would wait for DNS to answer for the other one.
std::optional<std::string> ListedTarget(const std::vector<std::string>& ips,
                                        const std::string& port) {
  const bool v6 = absl::StrContains(ips.front(), ':');
  std::string target = v6 ? "ipv6:" : "ipv4:";
  for (const std::string& ip : ips) {
    if (absl::StrContains(ip, ':') != v6) return std::nullopt;
    target += v6 ? fmt::format("[{}]:{},", ip, port) : fmt::format("{}:{},", ip, port);
  }
  target.pop_back();
  return target;
}

// Sends gRPC's look-ups to this process's resolver. On its own, gRPC waits for both families
// through the whole search list, in every channel. Nothing: gRPC gets the address as it is.
std::optional<std::string> TargetOf(const std::string& address) {
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  const auto plain = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  if (!IsName(address) || !where.ok() || !std::ranges::all_of(where->host, plain)) {
    return std::nullopt;
  }
  // gRPC asks no name server, and so no relay, if /etc/nsswitch.conf has only `files`.
  if (auto ips = net::IpsInHostsFile(where->host); !ips.empty())
    return ListedTarget(ips, where->port);
  // That resolver refuses a target with a name server.
  const char* resolver = std::getenv("GRPC_DNS_RESOLVER");  // NOLINT(concurrency-mt-unsafe)
  if (resolver != nullptr && absl::EqualsIgnoreCase(resolver, "native")) return std::nullopt;
  const std::optional<uint16_t> relay = net::NameRelayPort();
  if (!relay.has_value()) return std::nullopt;
  return fmt::format("dns://127.0.0.1:{}/{}:{}", *relay, net::RelayedName(where->host),
                     where->port);
}

}  // namespace

std::shared_ptr<grpc::Channel> NewChannel(const std::string& address, const std::string& purpose,
                                          const tls::Policy& tls) {
  grpc::ChannelArguments args;
  args.SetMaxReceiveMessageSize(kMaxMessageBytes);
  args.SetMaxSendMessageSize(kMaxMessageBytes);
  args.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  args.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  // Despite its name: an attempt that fails sooner is followed by the next as the others say.
  args.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectTimeoutMs);
  args.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1000);
  args.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 10000);
  args.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5000);
  args.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  args.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Equal arguments would share one connection between channels.
  args.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  args.SetString("kdb.purpose", purpose);
  // One name may stand for all meta servers. A repeated call must reach another of them, because
  // the first may have lost its data and wait for that very call to replace it.
  // Likewise, only some of the kv servers behind one name may give out their catalog.
  if ((purpose == "meta" || purpose == "catalog") && IsName(address)) {
    args.SetLoadBalancingPolicyName("round_robin");
  }
  const std::optional<std::string> target = TargetOf(address);
  // TLS checks the server's certificate against the authority.
  if (target.has_value()) args.SetString(GRPC_ARG_DEFAULT_AUTHORITY, address);
  return grpc::CreateCustomChannel(target.value_or(address),
                                   ChannelCredentials(DialingContext(tls)), args);
}

bool AwaitAttempt(grpc::Channel& channel, std::chrono::system_clock::time_point until) {
  while (true) {
    const grpc_connectivity_state state = channel.GetState(/*try_to_connect=*/true);
    if (state != GRPC_CHANNEL_IDLE && state != GRPC_CHANNEL_CONNECTING) return true;
    if (!channel.WaitForStateChange(state, until)) return false;
  }
}

void ConfigureServer(grpc::ServerBuilder& builder) {
  builder.SetMaxReceiveMessageSize(kMaxMessageBytes);
  builder.SetMaxSendMessageSize(kMaxMessageBytes);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 5000);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  // Else the connection of a client whose machine is gone is kept for two hours.
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, 30000);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 10000);
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
}

absl::StatusOr<std::unique_ptr<grpc::Server>> StartServer(grpc::ServerBuilder& builder,
                                                          const std::string& address, int* port) {
  int bound = 0;
  builder.AddListeningPort(address, grpc::InsecureServerCredentials(), &bound);
  std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (server == nullptr || bound == 0) {
    return absl::UnavailableError(fmt::format(
        "cannot listen on {}: the port is in use, or the address does not belong to this host",
        address));
  }
  if (port != nullptr) *port = bound;
  return server;
}

absl::Status FromGrpc(const grpc::Status& status) {
  // The codes of absl and gRPC are the same numbers by definition.
  if (absl::Status error = ConnectError(status.error_message()); !error.ok()) return error;
  absl::Status same(static_cast<absl::StatusCode>(status.error_code()), status.error_message());
  // gRPC's own answer of a server that does not have the service has no message.
  if (!absl::IsUnimplemented(same) || !same.message().empty()) return same;
  return absl::UnimplementedError("the server does not support this call: is this the right port?");
}

absl::Status Unreachable(const std::string& address, const std::string& why) {
  absl::Status status =
      absl::UnavailableError(fmt::format("cannot connect to {}: {}", address, why));
  status.SetPayload(kUnreachable, absl::Cord());
  return status;
}

bool IsUnreachable(const absl::Status& status) {
  return status.GetPayload(kUnreachable).has_value();
}

absl::Status FromServer(const std::string& address, const grpc::Status& status) {
  absl::Status s = FromGrpc(status);
  if (s.ok() || absl::StrContains(s.message(), address)) return s;
  absl::Status named(s.code(), fmt::format("server {}: {}", address, std::string(s.message())));
  s.ForEachPayload(
      [&](absl::string_view type, const absl::Cord& payload) { named.SetPayload(type, payload); });
  return named;
}

grpc::Status ToGrpc(const absl::Status& status) {
  return {static_cast<grpc::StatusCode>(status.code()), std::string(status.message())};
}

std::string LeaderHint(const grpc::ClientContext& context) {
  const auto& trailing = context.GetServerTrailingMetadata();
  auto it = trailing.find(kLeaderKey);
  return it == trailing.end() ? "" : std::string(it->second.data(), it->second.size());
}

void SetLeaderHint(grpc::CallbackServerContext& context, const std::string& address) {
  if (!address.empty()) context.AddTrailingMetadata(kLeaderKey, address);
}

void Finish(grpc::ServerUnaryReactor* reactor, grpc::CallbackServerContext& context,
            const absl::Status& status) {
  SetLeaderHint(context, rpc::LeaderOf(status));
  reactor->Finish(ToGrpc(status));
}

}  // namespace kdb::rpc

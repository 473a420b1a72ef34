// gRPC channels and servers with the settings that every part of ERaftKDB shares (design 3): two
// seconds to connect, the next attempt within 100 ms to 1 s, DNS resolved again at least once a
// second, keepalive, message limits that fit the largest value of the KV API, and the catalog.
#pragma once

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/tls/policy.h"

namespace kdb::rpc {

inline constexpr int kMaxMessageBytes = 48 << 20;

// Never fails: connecting happens in the background. `purpose` separates connections to the same
// address: bulk never delays heartbeats. A channel keeps the certificates that it was made with.
std::shared_ptr<grpc::Channel> NewChannel(const std::string& address, const std::string& purpose,
                                          const tls::Policy& tls = {});
// Waits until the channel is connected or an attempt to connect has failed: a call made then is
// sent, or fails at once with the reason. False: it still connects at `until`, and goes on.
bool AwaitAttempt(grpc::Channel& channel, std::chrono::system_clock::time_point until);

// Limits and keepalive for a server.
void ConfigureServer(grpc::ServerBuilder& builder);
// Listens and starts; *port is set when the address ends in ":0". UNAVAILABLE names the address (in
// use, no permission).
absl::StatusOr<std::unique_ptr<grpc::Server>> StartServer(grpc::ServerBuilder& builder,
                                                          const std::string& address, int* port);

absl::Status FromGrpc(const grpc::Status& status);
// UNAVAILABLE: no connection could be made. FromGrpc's error then, too.
absl::Status Unreachable(const std::string& address, const std::string& why);
bool IsUnreachable(const absl::Status& status);
// As FromGrpc; an error names the server.
absl::Status FromServer(const std::string& address, const grpc::Status& status);
grpc::Status ToGrpc(const absl::Status& status);

// The leader that a FAILED_PRECONDITION names in its trailing metadata "kdb-leader"; empty when it
// names none.
std::string LeaderHint(const grpc::ClientContext& context);
void SetLeaderHint(grpc::CallbackServerContext& context, const std::string& address);
// Answers a call. An error of rpc::NotLeader names the leader to the caller.
void Finish(grpc::ServerUnaryReactor* reactor, grpc::CallbackServerContext& context,
            const absl::Status& status);

}  // namespace kdb::rpc

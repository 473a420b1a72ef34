// Turns our TLS credentials into gRPC's.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>
#include <vector>

#include "pkg/tls/policy.h"

namespace kdb::tls {
class Context;
}

namespace kdb::rpc {

class Guard;

// Every handshake uses the current context, and demands a client certificate. `guard` decides on
// each call, and outlives the gRPC server.
std::shared_ptr<grpc::ServerCredentials> ServerCredentials(
    std::shared_ptr<const tls::Credentials> credentials, Guard& guard);

// Returns the context that a new channel would use; null: it would be plain.
std::shared_ptr<const tls::Context> DialingContext(const tls::Policy& tls);

// With Use::kCluster the server must have the role kv or meta, and its host name does not matter.
// With Use::kDialing its certificate must name the host. Null gives plain text.
std::shared_ptr<grpc::ChannelCredentials> ChannelCredentials(
    const std::shared_ptr<const tls::Context>& context);

}  // namespace kdb::rpc

#include "pkg/rpc/server.h"

#include <unistd.h>

#include <chrono>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/rpc/audit.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/credentials.h"

namespace kdb::rpc {
namespace {

// gRPC cannot verify an open connection again, so this bounds how long one outlives its CA.
constexpr std::chrono::milliseconds kMaxConnectionAge = std::chrono::hours(1);
constexpr std::chrono::milliseconds kConnectionGrace = std::chrono::minutes(1);

}  // namespace

Server::Server(const ServerOptions& options, const ServerEnvironment& env)
    : events_(options.max_connections, env.clock, env.metrics, env.logger),
      guard_(options.tls, options.own_user_only, env.clock, env.metrics, env.logger) {}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      const ServerEnvironment& env,
                                                      const std::vector<grpc::Service*>& services,
                                                      Streams streams) {
  std::unique_ptr<Server> server(new Server(options, env));
  KDB_RETURN_IF_ERROR(server->StartGrpc(options, env, services));
  Server* self = server.get();
  net::Listener::Options listen{
      .address = options.address,
      .services = std::move(streams),
      .others = [self](int fd, std::string_view read) { self->HandToGrpc(fd, read); },
      .opening_timeout = options.preface_timeout,
      .max_connections = options.max_connections,
      .on_event = [self](net::Listener::Event event) { self->events_.Add(event); },
      .tls = options.tls};
  listen.admit = [self](net::Service service, net::Socket& socket) {
    return self->guard_.AdmitStream(service, socket);
  };
  listen.on_failed_handshake = [self](const std::string& host, const absl::Status& why) {
    self->guard_.NoteFailedHandshake(host, why);
  };
  KDB_ASSIGN_OR_RETURN(server->listener_, net::Listener::Start(env.loop, std::move(listen)));
  server->port_ = server->listener_->port();
  return server;
}

absl::Status Server::StartGrpc(const ServerOptions& options, const ServerEnvironment& env,
                               const std::vector<grpc::Service*>& services) {
  grpc::ServerBuilder builder;
  ConfigureServer(builder);
  auto set = [&builder](const char* name, std::chrono::milliseconds time) {
    builder.AddChannelArgument(name, static_cast<int>(time.count()));
  };
  auto add_acceptor = [&builder](std::shared_ptr<grpc::ServerCredentials> credentials) {
    return builder.experimental().AddExternalConnectionAcceptor(
        grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
        std::move(credentials));
  };
  set(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, options.preface_timeout);
  for (grpc::Service* service : services) builder.RegisterService(service);
  AddAuditLog(builder, env.logger);
  acceptor_ = add_acceptor(grpc::InsecureServerCredentials());
  if (options.tls.accepts()) {
    tls_acceptor_ = add_acceptor(ServerCredentials(options.tls.credentials, guard_));
    set(GRPC_ARG_MAX_CONNECTION_AGE_MS, kMaxConnectionAge);
    set(GRPC_ARG_MAX_CONNECTION_AGE_GRACE_MS, kConnectionGrace);
  }
  grpc_ = builder.BuildAndStart();
  return grpc_ == nullptr ? absl::InternalError("gRPC did not start") : absl::OkStatus();
}

void Server::HandToGrpc(int fd, std::string_view read) {
  const bool tls = tls_acceptor_ != nullptr && read.starts_with(tls::kHandshakeByte);
  if (!tls && !guard_.AdmitPlain(fd).ok()) {
    ::close(fd);
    return;
  }
  grpc::Slice slice(read.data(), read.size());
  GrpcAcceptor::NewConnectionParameters connection;
  connection.fd = fd;
  connection.read_buffer = grpc::ByteBuffer(&slice, 1);
  (tls ? tls_acceptor_ : acceptor_)->HandleNewConnection(&connection);
}

Server::~Server() { Shutdown(); }

void Server::Shutdown() {
  listener_.reset();
  if (grpc_ != nullptr) grpc_->Shutdown(std::chrono::system_clock::now());
}

}  // namespace kdb::rpc

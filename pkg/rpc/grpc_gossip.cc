#include "pkg/rpc/grpc_gossip.h"

#include <map>
#include <string>

#include "pkg/base/revocable.h"
#include "pkg/rpc/call_group.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/connections.h"
#include "proto/gossip.grpc.pb.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::seconds kGossipTimeout{3};  // a connection is made, too
constexpr size_t kMaxGossipConnections = 64;
// Less than a round, so that no round waits for gRPC's next attempt to connect.
constexpr std::chrono::milliseconds kGossipRenewAfter{500};

}  // namespace

class GrpcGossip::Calls final : public GossipCalls {
 public:
  Calls(Executor& executor, const tls::Policy& tls)
      : servers_("gossip", kMaxGossipConnections, tls, kGossipRenewAfter), ends_(executor) {}

  void Stop() {
    ends_.Close();
    group_.Cancel();
    callbacks_.Revoke();
  }

  void Ask(const std::string& address, const gossippb::View& own, Done done) override {
    Call<gossippb::View>(
        servers_.To(address), own, [](auto& stub, auto... args) { stub.Ask(args...); },
        [done](const absl::Status& status, const gossippb::View& view) {
          status.ok() ? done(view) : done(status);
        });
  }

  // The next answer of that server shows whether the call has to be repeated.
  void Tell(const std::string& address, const gossippb::View& own) override {
    Call<gossippb::TellReply>(
        servers_.To(address), own, [](auto& stub, auto... args) { stub.Tell(args...); },
        [](const absl::Status&, const gossippb::TellReply&) {});
  }

 private:
  using Server = std::shared_ptr<const Connections<gossippb::Gossip>::Connection>;

  template <typename Reply, typename Begin>
  void Call(const Server& server, const gossippb::View& request, Begin begin,
            const std::function<void(const absl::Status&, const Reply&)>& end) {
    struct State {
      explicit State(CallGroup& group) : context(group, kGossipTimeout) {}
      Server server;
      CallContext context;
      gossippb::View request;
      Reply reply;
    };
    const auto state = std::make_shared<State>(group_);
    State* call = state.get();
    call->server = server;
    call->request = request;
    running_[call] = state;
    const std::function<void(grpc::Status)> ended =
        [this, call, end, use = callbacks_.Use()](const grpc::Status& status) {
          ends_.Post([this, call, end, status] {
            end(FromGrpc(status), call->reply);
            running_.erase(call);
          });
        };
    begin(*server->stub->async(), &call->context, &call->request, &call->reply, ended);
  }

  CallGroup group_;
  Connections<gossippb::Gossip> servers_;
  // Used only on the executor, because gRPC's threads must not destroy a channel. shared_ptr only
  // erases the type.
  std::map<const void*, std::shared_ptr<void>> running_;
  Revocable<Calls> callbacks_{this};  // used by those that gRPC holds
  GatedExecutor ends_;
};

class GrpcGossip::Service final : public gossippb::Gossip::CallbackService {
 public:
  Service(rpc::Gossip& gossip, decltype(GossipHost::on_dialled) on_dialled)
      : gossip_(gossip), on_dialled_(std::move(on_dialled)) {}

  grpc::ServerUnaryReactor* Ask(grpc::CallbackServerContext* context, const gossippb::View* request,
                                gossippb::View* reply) override {
    const grpc::string_ref dialled = context->ExperimentalGetAuthority();
    on_dialled_({dialled.data(), dialled.size()}, context->peer());
    *reply = gossip_.Answer(*request);
    return Succeed(context);
  }
  grpc::ServerUnaryReactor* Tell(grpc::CallbackServerContext* context,
                                 const gossippb::View* request,
                                 gossippb::TellReply* /*reply*/) override {
    gossip_.Hear(*request);
    return Succeed(context);
  }

 private:
  static grpc::ServerUnaryReactor* Succeed(grpc::CallbackServerContext* context) {
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    reactor->Finish(grpc::Status::OK);
    return reactor;
  }

  rpc::Gossip& gossip_;
  const decltype(GossipHost::on_dialled) on_dialled_;
};

GrpcGossip::GrpcGossip(GossipHost host, const tls::Policy& tls, obs::Logger logger)
    : calls_(std::make_unique<Calls>(*thread_, tls)),
      gossip_(host, *calls_, *thread_, clock_, Random(SystemSeed()), std::move(logger)),
      service_(std::make_unique<Service>(gossip_, std::move(host.on_dialled))) {}

GrpcGossip::~GrpcGossip() { Stop(); }

void GrpcGossip::Stop() {
  gossip_.Stop();
  calls_->Stop();
}

grpc::Service& GrpcGossip::service() { return *service_; }

}  // namespace kdb::rpc

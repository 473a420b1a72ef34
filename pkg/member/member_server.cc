#include "pkg/member/member_server.h"

#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/member/log_voter.h"
#include "pkg/obs/stop_log.h"

namespace kdb::member {

MemberServer::MemberServer(const ServerOptions& options, const Environment& env,
                           std::unique_ptr<datadir::DataDirectory> directory)
    : options_(options),
      env_(env),
      directory_(std::move(directory)),
      open_no_engine_(OpenNoEngine),
      raft_(directory_->identity().uuid, env.logger),
      host_({.directory = *directory_,
             .metrics = env.metrics,
             .logger = env.logger,
             .start = [this](const datadir::Identity& self) { return StartMember(self); },
             .started = [this] { OnMemberStarted(); },
             .end = env.on_fatal,
             .quarantined = [this](const absl::Status& why) { OnQuarantined(why); },
             .keep_vote = [this](GroupMember& member) { KeepVoteOf(member); },
             .start_voter = [this] { return StartVoter(); },
             .drop_vote = [this](const absl::Status& why) { EndVote(why); }}),
      address_check_({.run = raft_.run(),
                      .was_member = directory_->identity().birth.has_value(),
                      .place = [this] { return FindPlace(); },
                      .on_proven = [this] { OnAddressProven(); },
                      .admin = admin_client_,
                      .executor = *address_thread_,
                      .clock = env.clock,
                      .logger = env.logger}) {}

std::optional<AddressCheck::Place> MemberServer::FindPlace() {
  const auto member = host_.Use();
  if (member == nullptr) return std::nullopt;
  AddressCheck::Place place{.gid = member->birth().gid()};
  for (const raftnode::Peer& peer : member->replica().group().Peers()) {
    if (peer.id == member->id()) {
      place.self = peer;
    } else {
      place.peers.push_back(peer.address);
    }
  }
  const raft::RaftStatus raft = member->replica().RaftStatus();
  place.reached_by_peer =
      raft.leader != raft::kNoNode && (raft.leader != raft.id || raft.conf.voters.size() > 1);
  return place;
}

absl::Status MemberServer::ServeProbes() {
  KDB_ASSIGN_OR_RETURN(admin_http_,
                       obs::AdminHttp::Start(options_.admin_listen, env_.metrics,
                                             {.live = [this] { return loop_.Alive(); },
                                              .ready = [this] { return Ready(); },
                                              .started = [this] { return Started(); }}));
  return absl::OkStatus();
}

absl::Status MemberServer::Listen(const std::vector<grpc::Service*>& services,
                                  rpc::Server::Streams streams) {
  streams[net::Service::kRaft] = [this](auto connection) {
    return raft_.Open(std::move(connection));
  };
  streams[net::Service::kSnapshots] = [this](auto connection) {
    return snapshots_.Open(std::move(connection));
  };
  KDB_ASSIGN_OR_RETURN(
      port_, rpc::Server::Start(options_.listen, {loop_, env_.clock, env_.metrics, env_.logger},
                                services, std::move(streams)));
  return absl::OkStatus();
}

absl::Status MemberServer::StartIfBorn() {
  const datadir::Identity identity = directory_->identity();
  if (!identity.birth.has_value()) {
    env_.logger->info("{} is passive: it has no membership record yet", identity.uuid);
  }
  return host_.StartIfBorn();
}

Services MemberServer::NewServices(const storage::EngineFactory& open_engine) {
  return {.fs = env_.fs,
          .clock = env_.clock,
          .metrics = env_.metrics,
          .logger = env_.logger,
          .open_engine = open_engine,
          .raft = raft_,
          .snapshots = snapshots_,
          .newcomers = newcomers_,
          .loop = loop_,
          .on_fatal = [this](const absl::Status& why) { host_.Fail(why); },
          .restart = [this] { host_.Restart(); }};
}

absl::StatusOr<std::unique_ptr<GroupMember>> MemberServer::StartMember(
    const datadir::Identity& identity) {
  Services services = NewServices(open_engine_);
  services.stopping = [this] { OnMemberStopping(); };
  return GroupMember::Start(options_.member, identity, services,
                            [&](const raftnode::Options& raft, const ReplicaEnvironment& env) {
                              return StartReplica(identity, raft, env);
                            });
}

// The flush leaves a rescue less of the log to replay on damaged tables.
void MemberServer::KeepVoteOf(GroupMember& member) {
  member.PrepareStop();
  const absl::Status kept = KeepVote(env_.fs, directory_->path(), member.engine());
  if (!kept.ok()) env_.logger->warn("the member cannot keep voting: {}", kept.ToString());
}

std::unique_ptr<GroupMember> MemberServer::StartVoter() {
  Services services = NewServices(open_no_engine_);
  services.on_fatal = [this](const absl::Status& why) { host_.FailVoter(why); };
  auto voter = StartLogVoter(options_.member, directory_->identity(), services);
  if (!voter.ok()) {
    env_.logger->warn("the member cannot keep voting: {}", voter.status().ToString());
    if (IsDamage(voter.status())) EndVote(voter.status());
    return nullptr;
  }
  if (*voter != nullptr) {
    env_.logger->warn(
        "the member's log is intact, so the member keeps voting until it is replaced");
  }
  return *std::move(voter);
}

void MemberServer::EndVote(const absl::Status& why) {
  // A log voter's directory is in quarantine for its tables, and would be given up for that.
  if (NamesTrouble(why.ToString(), kHasLostWrites) &&
      !NamesTrouble(directory_->Quarantined().ToString(), kHasLostWrites)) {
    env_.logger->error("{}", std::string(directory_->EnterQuarantine(why).message()));
  }
  const absl::StatusOr<bool> dropped = DropVote(env_.fs, directory_->path());
  if (!dropped.ok()) {
    env_.logger->error(
        "the member must not vote, but that could not be recorded ({}): do not start "
        "a server on this directory",
        dropped.status().ToString());
  } else if (*dropped) {
    env_.logger->warn("the member no longer votes: {}", std::string(why.message()));
  }
}

void MemberServer::Stop() {
  obs::StopLog log(env_.clock, env_.logger);
  admin_client_.Cancel();
  address_check_.Stop();
  log.Step("a start of the member");
  std::unique_ptr<GroupMember> member = host_.Close();
  log.End();
  if (member != nullptr) member->PrepareStop();
  member.reset();
  // Behind the member: some calls are answered by its end alone.
  log.Step("calls to this server");
  port_.reset();
  // The member's last flush may have met damage. Its quarantine calls the subclass, so it must end
  // before the subclass does.
  host_.Close();
}

absl::Status MemberServer::Ready() const {
  if (directory_->abandoned()) {
    return absl::UnavailableError(
        datadir::AbandonedAdvice(directory_->path(), directory_->identity().kind));
  }
  KDB_RETURN_IF_ERROR(directory_->Quarantined());
  if (auto member = host_.Use()) return member->replica().Ready();
  const datadir::Identity identity = directory_->identity();
  if (identity.birth.has_value()) return absl::UnavailableError("the member is starting");
  return absl::UnavailableError(identity.kind == datadir::ServerKind::kMeta
                                    ? "passive: this meta server is not bootstrapped"
                                    : "passive: this server has no membership record yet");
}

absl::Status MemberServer::Started() const {
  if (directory_->abandoned()) return absl::OkStatus();
  if (!directory_->identity().birth || !directory_->Quarantined().ok()) return absl::OkStatus();
  if (auto member = host_.Use()) return member->replica().Started();
  return absl::UnavailableError("the member is starting");
}

}  // namespace kdb::member

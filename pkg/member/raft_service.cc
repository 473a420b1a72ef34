#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "pkg/base/architecture.h"
#include "pkg/base/mutant.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/member/raft_convert.h"
#include "pkg/member/raft_transport.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_name.h"

namespace kdb::member {
namespace {

// While bytes arrive, the sender gets answers, even if its probe is behind a large frame.
constexpr std::chrono::milliseconds kAnswerEvery{500};
// A stream that is put off keeps this much, and one more frame. Raft repeats the rest.
constexpr size_t kMaxHeldBytes = 64 << 10;

// The port of a source differs with each connection.
std::string WithoutPort(const std::string& from) { return from.substr(0, from.rfind(':')); }

// For logs: a stranger says who it is in any bytes.
std::string NameOf(const std::string& cluster_id, uint64_t gid, raft::NodeId id,
                   const std::string& uuid) {
  return fmt::format("member {} of {} of cluster {} (directory {})", id, shard::GroupName(gid),
                     absl::CHexEscape(cluster_id), absl::CHexEscape(uuid));
}

absl::Status Misdirected(const raftpb::Hello& hello, const std::string& here) {
  return absl::FailedPreconditionError(
      fmt::format("expected {}, found {}: put that member's directory back at its address, or "
                  "correct the addresses; a new or emptied directory counts as a new member",
                  NameOf(hello.cluster_id(), hello.gid(), hello.to_id(), hello.to_uuid()), here));
}

// Replicas on different processors would diverge (pkg/exec/FORMAT.md). Meta, group 0, runs no
// commands.
absl::Status CheckArchitecture(const raftpb::Hello& hello) {
  static const std::string kOwn = Architecture();
  if (hello.gid() == 0 || hello.architecture() == kOwn) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("member {} runs on {}, but member {} on {}: all members of a shard group need "
                  "the same architecture; to change it, move the slots to a new group",
                  hello.from_id(), absl::CHexEscape(hello.architecture()), hello.to_id(), kOwn));
}

}  // namespace

// One incoming stream.
class RaftService::Reader final : public net::Handler {
 public:
  Reader(RaftService& service, std::shared_ptr<net::Connection> connection)
      : service_(service), connection_(std::move(connection)) {}

  absl::Status OnFrame(std::string_view body) override {
    if (!request_.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
      return absl::InvalidArgumentError("a malformed raft frame");
    }
    KDB_RETURN_IF_ERROR(TakeHello());
    // Its member may have been removed since, or this one started again, on an older state.
    if (request_.has_hello() || put_off_at_ || service_.members_version() != version_) {
      KDB_RETURN_IF_ERROR(Judge());
    }
    // A run that is put off gets answers too, or two new runs would wait for each other.
    Answer(request_.has_hello() || request_.probe());
    if (put_off_at_) MakeRoom(body.size());
    KDB_RETURN_IF_ERROR(TakeMessages());
    return Deliver();
  }
  bool MayReadOn(size_t, size_t) override {
    Answer(/*asked=*/false);
    return true;
  }
  void OnClosed(const absl::Status&) override { EndWait(); }

  void Reconsider() {
    absl::Status status = Judge();
    if (status.ok()) status = Deliver();
    if (!status.ok()) connection_->Fail(status);
  }

 private:
  using Time = std::chrono::steady_clock;

  // The sender repeats its hello when it learns more about its own address.
  absl::Status TakeHello() {
    if (!request_.has_hello()) {
      return hello_ ? absl::OkStatus()
                    : absl::InvalidArgumentError("the stream did not open with a hello");
    }
    const raftpb::Hello& hello = request_.hello();
    if (hello_ && (hello.from_id() != hello_->from_id() || hello.run() != hello_->run())) {
      return absl::InvalidArgumentError("the stream has changed its sender");
    }
    hello_ = hello;
    return absl::OkStatus();
  }

  absl::Status Judge() {
    version_ = service_.members_version();
    KDB_ASSIGN_OR_RETURN(const bool is_member, service_.Accept(*hello_, connection_->peer()));
    is_member ? EndWait() : Wait();
    return absl::OkStatus();
  }

  void Wait() {
    const Time::time_point now = Time::now();
    if (!put_off_at_) put_off_at_ = now;
    MutexLock lock(service_.mu_);
    std::optional<SecondRun>& second = service_.put_off_[this];
    if (now - *put_off_at_ < service_.patience_) return;
    DropHeld();
    if (second) return;
    second = {.id = hello_->from_id(), .host = WithoutPort(connection_->peer())};
    service_.refusals_.Warn(
        fmt::format("ignoring {} from {}: this server does not reach that process at the member's "
                    "address. If the process runs on a copy of the disk, stop it. Otherwise check "
                    "DNS and the network, or run kdbctl member update",
                    NameOf(hello_->cluster_id(), hello_->gid(), second->id, hello_->from_uuid()),
                    second->host),
        now);
  }

  void EndWait() {
    if (!std::exchange(put_off_at_, std::nullopt)) return;
    MutexLock lock(service_.mu_);
    service_.put_off_.erase(this);
  }

  void Answer(bool asked) {
    if (!hello_) return;
    const Time::time_point now = Time::now();
    if ((!asked && now - answered_at_ < kAnswerEvery) || connection_->queued_bytes() > 0) return;
    answered_at_ = now;
    raftpb::StreamReply reply;
    reply.set_run(service_.run_);
    connection_->Send(net::ToFrame(reply));
  }

  void MakeRoom(size_t bytes) {
    if (held_bytes_ > kMaxHeldBytes) DropHeld();
    held_bytes_ += bytes;
  }

  void DropHeld() {
    held_.clear();
    held_bytes_ = 0;
  }

  absl::Status TakeMessages() {
    if (held_.empty()) held_.reserve(request_.messages_size());
    for (raftpb::Message& in : *request_.mutable_messages()) {
      absl::StatusOr<raft::Message> message = FromProto(&in);
      if (!message.ok()) return message.status();
      if (message->from != hello_->from_id()) {
        return absl::InvalidArgumentError(
            fmt::format("a message from member {} on the stream of member {}", message->from,
                        hello_->from_id()));
      }
      held_.push_back(*std::move(message));
    }
    return absl::OkStatus();
  }

  absl::Status Deliver() {
    if (put_off_at_ || held_.empty()) return absl::OkStatus();
    held_bytes_ = 0;
    return service_.Deliver(std::exchange(held_, {}));
  }

  RaftService& service_;
  const std::shared_ptr<net::Connection> connection_;  // owns this reader until it is closed
  raftpb::StreamRequest request_;
  std::optional<raftpb::Hello> hello_;
  Version version_;  // of the members, when the hello was last judged
  std::optional<Time::time_point> put_off_at_;
  Time::time_point answered_at_;
  std::vector<raft::Message> held_;
  size_t held_bytes_ = 0;
};

RaftService::RaftService(std::string uuid, obs::Logger logger, std::chrono::milliseconds patience)
    : uuid_(std::move(uuid)),
      run_(SystemSeed() | 1),
      patience_(patience),
      refusals_(std::move(logger)) {}

void RaftService::Attach(RaftSink* sink) {
  MutexLock lock(mu_);
  sink_ = sink;
  ++attached_;
}

void RaftService::Detach() {
  MutexLock lock(mu_);
  sink_ = nullptr;
  while (delivering_ > 0) idle_.Wait(mu_);
}

std::unique_ptr<net::Handler> RaftService::Open(std::shared_ptr<net::Connection> connection) {
  return std::make_unique<Reader>(*this, std::move(connection));
}

void RaftService::Reconsider() {
  std::vector<Reader*> readers;
  {
    MutexLock lock(mu_);
    for (const auto& [reader, _] : put_off_) readers.push_back(reader);
  }
  // A reader ends only in a later task of this loop.
  for (Reader* reader : readers) reader->Reconsider();
}

std::map<raft::NodeId, std::string> RaftService::SecondRuns() {
  std::map<raft::NodeId, std::string> hosts;
  MutexLock lock(mu_);
  for (const auto& [_, second] : put_off_) {
    if (second) hosts[second->id] = second->host;
  }
  return hosts;
}

absl::StatusOr<bool> RaftService::Accept(const raftpb::Hello& hello, const std::string& from) {
  absl::StatusOr<bool> is_member = Check(hello, from);
  const absl::Status& status = is_member.status();
  if (absl::IsFailedPrecondition(status) || absl::IsNotFound(status)) {
    refusals_.Warn(
        fmt::format("refusing raft streams of {} from {}: {}",
                    NameOf(hello.cluster_id(), hello.gid(), hello.from_id(), hello.from_uuid()),
                    WithoutPort(from), std::string(status.message())),
        std::chrono::steady_clock::now());
  }
  return is_member;
}

absl::StatusOr<bool> RaftService::Check(const raftpb::Hello& hello, const std::string& from) {
  MutexLock lock(mu_);
  if (sink_ == nullptr && hello.to_uuid() != uuid_) {
    return Misdirected(hello, fmt::format("directory {}, which is not a member (yet)", uuid_));
  }
  if (sink_ == nullptr)
    return absl::UnavailableError("this server is not a member of a group (yet)");
  return sink_->Accept(hello, from);
}

RaftService::Version RaftService::members_version() {
  MutexLock lock(mu_);
  return {attached_, sink_ == nullptr ? 0 : sink_->members_version()};
}

absl::Status RaftService::Deliver(std::vector<raft::Message> messages) {
  RaftSink* sink;
  {
    MutexLock lock(mu_);
    if (sink_ == nullptr) return absl::UnavailableError("shutting down");
    sink = sink_;
    ++delivering_;
  }
  sink->Deliver(std::move(messages));
  MutexLock lock(mu_);
  if (--delivering_ == 0) idle_.NotifyAll();
  return absl::OkStatus();
}

absl::Status CheckHello(const raftpb::Hello& hello, const MemberIdentity& self) {
  if (hello.cluster_id() != self.cluster_id || hello.gid() != self.gid ||
      hello.to_id() != self.id || hello.to_uuid() != self.uuid) {
    return Misdirected(hello, NameOf(self.cluster_id, self.gid, self.id, self.uuid));
  }
  // With such a member's vote, this one could lead and raise the group, which would halt the other.
  absl::Status release = shard::CheckRelease(fmt::format("member {}", hello.from_id()), hello.gid(),
                                             hello.apply_level());
  if (!release.ok() && !KDB_MUTANT(admits_old_member)) return release;
  return CheckArchitecture(hello);
}

}  // namespace kdb::member

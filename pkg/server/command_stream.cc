#include "pkg/server/command_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/net/bytes_field.h"
#include "pkg/server/command_replies.h"
#include "pkg/wire/limits.h"
#include "pkg/wire/quarantine_refusal.h"

namespace kdb::server {
namespace {

using wire::kMaxBatchBytes;
static_assert(kMaxBatchBytes + (64 << 10) <= net::kMaxFrameBytes);

// Proxies give up a leader of which they hear nothing for a second; a new one after 250 ms.
constexpr auto kReassureEvery = std::chrono::milliseconds(100);
// Smaller frames, such as the usual batches, never wait: a stream has only a few in flight.
constexpr size_t kLargeFrameBytes = 512 << 10;

shardpb::CommandsReply LeaderChanged(const std::string& address) {
  shardpb::CommandsReply reply;
  reply.mutable_leader_changed()->set_leader_address(address);
  return reply;
}

// A stream for which there is no replica is told so.
class Refused final : public net::Handler {
 public:
  explicit Refused(bool quarantined) : quarantined_(quarantined) {}

  absl::Status OnFrame(std::string_view) override {
    if (quarantined_) return absl::UnavailableError(std::string(wire::kQuarantineRefusal));
    return absl::UnavailableError("this server is not a member of a group (yet)");
  }
  void OnClosed(const absl::Status&) override {}

 private:
  const bool quarantined_;
};

}  // namespace

class CommandService::Stream final : public net::Handler {
 public:
  Stream(CommandService& service, KvReplica* replica, std::shared_ptr<net::Connection> connection)
      : service_(service),
        replica_(replica),
        connection_(std::move(connection)),
        replies_(std::make_shared<CommandReplies>(connection_)),
        requests_(service.requests_),
        account_(*requests_, [this] { connection_->ResumeReading(); }) {}

  absl::Status OnFrame(std::string_view body) override {
    net::Intake::Charge charge;
    if (body.size() > kLargeFrameBytes) charge = {*requests_, body.size()};
    account_.Clear();
    const auto batch = net::OnlyField(shardpb::CommandsRequest::kWriteBatchFieldNumber, body);
    if (batch.has_value() && welcome_) return Write(*batch, std::move(charge));
    if (!request_.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
      return absl::InvalidArgumentError("a malformed request frame");
    }
    absl::Status status = Handle(std::move(charge));
    request_.Clear();  // may be large
    return status;
  }
  bool MayReadOn(size_t body_bytes, size_t bytes) override {
    account_.NoteProgress(bytes);
    if (body_bytes <= kLargeFrameBytes || account_.held() > 0) return true;
    waits_ = !account_.MayRead();
    if (!waits_) account_.Hold(body_bytes);
    return !waits_;
  }
  void OnClosed(const absl::Status& why) override;

  void End(const absl::Status& why) { connection_->Fail(why); }
  void Announce(const std::string& leader) { replies_->Send(LeaderChanged(leader)); }
  // Large values may keep a leader busy for long. Its proxies must know that it is there: they
  // would send all that it has to do once more. And they must know when the apply level has risen.
  void Reassure(uint32_t apply_level) {
    const bool answer_is_due = replies_.use_count() > 1 || waits_;
    if (!answer_is_due && apply_level == told_level_) return;
    told_level_ = apply_level;
    shardpb::CommandsReply nothing;
    nothing.mutable_part();
    nothing.set_apply_level(apply_level);
    replies_->Send(nothing);
  }
  // A proxy that stands still in the middle of a large request or reply holds memory that others
  // wait for. It sends its batches again on a new stream.
  void CloseIfStalled(Clock::Duration now) {
    const uint64_t sent = connection_->sent_bytes();
    if (std::exchange(sent_, sent) != sent || connection_->queued_bytes() <= kLargeFrameBytes) {
      sent_at_ = now;
    }
    if (account_.Stalls(now) || now - sent_at_.value_or(now) >= net::Intake::kStallTime) {
      connection_->Close();
    }
  }

 private:
  absl::Status Handle(net::Intake::Charge charge) {
    if (!welcome_) {
      if (!request_.has_hello())
        return absl::InvalidArgumentError("the stream did not open with a hello");
      welcome_ = true;
      return service_.Admit(this, request_.hello());
    }
    switch (request_.kind_case()) {
      case shardpb::CommandsRequest::kWriteBatch:
        return Write(request_.write_batch(), std::move(charge));
      case shardpb::CommandsRequest::kReadBatch:
        return Read(std::move(charge)), absl::OkStatus();
      case shardpb::CommandsRequest::kOpenSession:
        return OpenSession(), absl::OkStatus();
      case shardpb::CommandsRequest::kCloseSession:
        replica_->CloseSession(request_.close_session());
        return absl::OkStatus();
      default:
        return absl::InvalidArgumentError("a request of unknown kind");
    }
  }

  absl::Status Write(std::string_view batch, net::Intake::Charge charge) {
    if (batch.size() > kMaxBatchBytes) {
      return absl::InvalidArgumentError(
          fmt::format("a batch of {} bytes; the limit is {}", batch.size(), kMaxBatchBytes));
    }
    replica_->Write(batch, [replies = replies_, replica = replica_,
                            charge = std::move(charge)](absl::StatusOr<Payload> result) {
      if (!result.ok()) return replies->Send(LeaderChanged(replica->LeaderAddress()));
      replies->SendWriteReply(*result);
    });
    return absl::OkStatus();
  }

  void Read(net::Intake::Charge charge) {
    // If this read kills the server, its proxy must know that the server was running.
    if (told_level_ == 0 && replica_->leads()) Reassure(replica_->apply_level());
    shardpb::ReadBatch& read = *request_.mutable_read_batch();
    replica_->Read(
        std::move(*read.mutable_batch()), read.id(),
        [replies = replies_, charge = std::move(charge)](absl::StatusOr<Payload> result) {
          if (!result.ok()) return;  // the replica is shutting down, and the stream with it
          replies->SendReadReply(*result);
        });
  }

  void OpenSession() {
    uint64_t id = request_.open_session().request_id();
    replica_->OpenSession(
        [replies = replies_, replica = replica_, id](absl::StatusOr<kv::OpenedSession> session) {
          shardpb::CommandsReply reply;
          shardpb::SessionOpened& opened = *reply.mutable_session_opened();
          opened.set_request_id(id);
          if (session.ok()) {
            opened.set_session(session->session);
            opened.set_log_time_ms(session->log_time_ms);
          } else {
            opened.set_refusal(static_cast<uint32_t>(replica->RefusalOf(session.status())));
            opened.set_leader_address(replica->LeaderAddress());
          }
          reply.set_apply_level(replica->apply_level());
          replies->Send(reply);
        });
  }

  CommandService& service_;
  KvReplica* const replica_;
  const std::shared_ptr<net::Connection> connection_;
  // Shared with the replica's callbacks, each until it has answered.
  const std::shared_ptr<CommandReplies> replies_;
  const std::shared_ptr<net::Intake> requests_;
  net::Intake::Account account_;  // of the large frame that is being read
  bool waits_ = false;            // for its turn to read one
  uint64_t sent_ = 0;
  std::optional<Clock::Duration> sent_at_;
  shardpb::CommandsRequest request_;
  bool welcome_ = false;
  uint32_t told_level_ = 0;
};

CommandService::CommandService(net::Loop& loop, const Clock& clock, size_t max_request_bytes,
                               obs::Registry& metrics)
    : loop_(loop),
      clock_(clock),
      requests_(std::make_shared<net::Intake>(max_request_bytes)),
      open_streams_(metrics.AddGauge("kdb_shard_streams", "Open command streams from proxies")),
      request_bytes_(metrics.AddGauge("kdb_shard_request_bytes",
                                      "Bytes of large requests that are being read or executed")),
      reply_bytes_(metrics.AddGauge("kdb_shard_reply_bytes",
                                    "Bytes of large replies that are not sent yet")),
      waiting_streams_(metrics.AddGauge("kdb_shard_waiting_streams",
                                        "Command streams that wait for memory to read a request")),
      reassure_(loop, kReassureEvery, [this] { ReassureAll(); }) {}

void CommandService::Attach(KvReplica* replica, const std::string& cluster_id, uint64_t gid) {
  MutexLock lock(mu_);
  replica_ = replica;
  cluster_id_ = cluster_id;
  gid_ = gid;
}

void CommandService::Detach() {
  // On the loop, and so not while a frame is handled.
  loop_.RunAndWait([this] {
    MutexLock lock(mu_);
    replica_ = nullptr;
    for (Stream* stream : streams_) stream->End(absl::UnavailableError("shutting down"));
  });
}

void CommandService::AnnounceLeader() {
  MutexLock lock(mu_);
  if (replica_ == nullptr || replica_->leads()) return;
  std::string leader = replica_->LeaderAddress();
  for (Stream* stream : streams_) stream->Announce(leader);
}

void CommandService::FillReport(metapb::ReportRequest& report) const {
  MutexLock lock(mu_);
  for (const auto& [_, hello] : proxies_)
    (*report.mutable_proxies())[hello.proxy()] = hello.address();
}

void CommandService::ReassureAll() {
  MutexLock lock(mu_);
  request_bytes_.Set(static_cast<double>(requests_->bytes()));
  reply_bytes_.Set(static_cast<double>(replica_ == nullptr ? 0 : replica_->reply_bytes()));
  waiting_streams_.Set(static_cast<double>(requests_->waiting()));
  for (Stream* stream : streams_) stream->CloseIfStalled(clock_.Monotonic());
  if (replica_ == nullptr || !replica_->leads()) return;
  const uint32_t apply_level = replica_->apply_level();
  for (Stream* stream : streams_) stream->Reassure(apply_level);
}

std::unique_ptr<net::Handler> CommandService::Open(std::shared_ptr<net::Connection> connection,
                                                   bool quarantined) {
  MutexLock lock(mu_);
  if (replica_ == nullptr) return std::make_unique<Refused>(quarantined);
  auto stream = std::make_unique<Stream>(*this, replica_, std::move(connection));
  streams_.push_back(stream.get());
  open_streams_.Set(static_cast<double>(streams_.size()));
  return stream;
}

void CommandService::Stream::OnClosed(const absl::Status&) {
  account_.Clear();
  MutexLock lock(service_.mu_);
  auto& streams = service_.streams_;
  streams.erase(std::find(streams.begin(), streams.end(), this));
  service_.proxies_.erase(this);
  service_.open_streams_.Set(static_cast<double>(streams.size()));
}

absl::Status CommandService::Admit(const Stream* stream, const shardpb::Hello& hello) {
  MutexLock lock(mu_);
  if (hello.cluster_id() != cluster_id_) {
    return absl::FailedPreconditionError(fmt::format(
        "this server's cluster is {}, the proxy's is {}", cluster_id_, hello.cluster_id()));
  }
  if (hello.gid() != gid_) {
    return absl::FailedPreconditionError(
        fmt::format("this server's group is {}, the stream is meant for {}", gid_, hello.gid()));
  }
  if (!hello.proxy().empty()) proxies_.emplace(stream, hello);
  return absl::OkStatus();
}

}  // namespace kdb::server

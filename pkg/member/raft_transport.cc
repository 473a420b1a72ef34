#include "pkg/member/raft_transport.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "pkg/base/architecture.h"
#include "pkg/base/mutant.h"
#include "pkg/member/raft_convert.h"
#include "pkg/net/asio_executor.h"

namespace kdb::member {
namespace {

// The least time between two dials of a lane.
constexpr std::chrono::milliseconds kReopenAfter{50};
// A stream gets a probe after this many looks without an answer.
constexpr int kProbeAfterLooks = 2;

bool IsBulk(raft::MessageType type) { return type == raft::MessageType::kAppend; }

}  // namespace

raftpb::Hello HelloTo(const MemberIdentity& self, const raftnode::Peer& peer) {
  raftpb::Hello hello;
  hello.set_cluster_id(self.cluster_id);
  hello.set_gid(self.gid);
  hello.set_from_id(self.id);
  hello.set_from_uuid(self.uuid);
  hello.set_to_id(peer.id);
  hello.set_to_uuid(peer.uuid);
  hello.set_apply_level(self.apply_level);
  hello.set_architecture(Architecture());
  hello.set_run(self.run);
  return hello;
}

struct RaftTransport::Shared {
  TransportOptions options;
  net::Dialer& dialer;
  net::AsioExecutor loop;
  MemberIdentity self;
  obs::Logger logger;
  OnUnreachable on_unreachable;
  OnAnswer on_answer;
  obs::Counter& sent;
  obs::Counter& dropped;
  obs::Counter& streams;
  obs::LimitedLog refusals;

  Mutex mu;
  CondVar idle;
  int open_streams ABSL_GUARDED_BY(mu) = 0;
  // What this member says of itself.
  std::string own_address ABSL_GUARDED_BY(mu);
  raft::Index members_index ABSL_GUARDED_BY(mu) = 0;
  std::vector<std::string> own_ips ABSL_GUARDED_BY(mu);
};

// Messages of one kind to one peer and the connection that carries them. It is open all the time: a
// new leader and its voters must not wait for one another's addresses.
class RaftTransport::Lane : public std::enable_shared_from_this<RaftTransport::Lane> {
 public:
  Lane(std::shared_ptr<Shared> shared, const raftnode::Peer& peer)
      : shared_(std::move(shared)), peer_(peer) {}

  // Opens the stream, and keeps it open until Close. `sibling` is the peer's other lane.
  void Start(std::weak_ptr<Lane> sibling) {
    MutexLock lock(mu_);
    sibling_ = std::move(sibling);
    LookAfter({});
    OpenLocked();
  }

  // On the loop: an unknown run claims to be the peer, which may have restarted or moved.
  void Verify() {
    MutexLock lock(mu_);
    if (connection_ == nullptr) {
      OpenLocked();
    } else if (shared_->dialer.HasMoved(peer_.address, connection_->remote_ip())) {
      LeaveLocked("its address has changed");
    }
  }

  // False when the message was dropped. Flush follows.
  bool Enqueue(const raft::Message& message) {
    MutexLock lock(mu_);
    if (closed_ || (connection_ == nullptr && !OpenLocked())) return false;
    size_t bytes = MessageBytes(message);
    // A queue that is not full takes any message, because one entry may be larger than the bound.
    if (batch_bytes_ + connection_->queued_bytes() >= shared_->options.max_queued_bytes)
      return false;
    if (batch_bytes_ > 0 && batch_bytes_ + bytes > shared_->options.max_request_bytes)
      FlushLocked();
    ToProto(message, batch_.add_messages());
    batch_bytes_ += bytes;
    return true;
  }

  void Flush() {
    MutexLock lock(mu_);
    FlushLocked();
  }

  void Close() {
    MutexLock lock(mu_);
    closed_ = true;
    if (connection_ != nullptr) connection_->Close();
  }

 private:
  class Watcher final : public net::Handler {
   public:
    explicit Watcher(std::shared_ptr<Lane> lane) : lane_(std::move(lane)) {}
    absl::Status OnFrame(std::string_view body) override {
      raftpb::StreamReply reply;
      if (!reply.ParseFromArray(body.data(), static_cast<int>(body.size())) || reply.run() == 0) {
        return absl::InvalidArgumentError("a malformed answer on a raft stream");
      }
      lane_->TakeAnswer(reply.run());
      return absl::OkStatus();
    }
    void OnClosed(const absl::Status& why) override { lane_->StreamEnded(why); }

   private:
    const std::shared_ptr<Lane> lane_;
  };

  bool OpenLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    auto now = std::chrono::steady_clock::now();
    if (now < reopen_at_) return false;
    reopen_at_ = now + kReopenAfter;
    {
      MutexLock lock(shared_->mu);
      ++shared_->open_streams;
    }
    shared_->streams.Increment();
    connection_ = net::Connection::Dial(shared_->dialer, peer_.address, net::Service::kRaft,
                                        std::make_unique<Watcher>(shared_from_this()));
    GreetLocked();
    return true;
  }

  // Sends the hello, unless the stream has had the same one.
  void GreetLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    raftpb::StreamRequest request;
    raftpb::Hello& hello = *request.mutable_hello() = HelloTo(shared_->self, peer_);
    {
      MutexLock lock(shared_->mu);
      hello.set_from_address(shared_->own_address);
      hello.set_members_index(shared_->members_index);
      hello.mutable_from_ips()->Assign(shared_->own_ips.begin(), shared_->own_ips.end());
    }
    std::string frame = net::ToFrame(request);
    if (std::exchange(greeting_, frame) != frame) connection_->Send(std::move(frame));
  }

  // On the loop. No hello waits for a name server, so the result may follow in another hello.
  void FindOwnIps(bool look_up) {
    MutexLock lock(shared_->mu);
    if (look_up) shared_->dialer.Refresh(shared_->own_address);
    shared_->own_ips = shared_->dialer.FoundIps(shared_->own_address);
  }

  void LookAfter(std::chrono::milliseconds delay) {
    shared_->loop.PostAfter(delay, [weak = weak_from_this(), first = delay.count() == 0] {
      if (std::shared_ptr<Lane> lane = weak.lock()) lane->Look(first);
    });
  }

  // Silence is counted in looks, so that a pause of this process is not blamed on the peer.
  void Look(bool first) {
    MutexLock lock(mu_);
    if (closed_) return;
    LookAfter(shared_->options.look_every);
    FindOwnIps(first);
    if (connection_ == nullptr && !OpenLocked()) return;
    if (run_ != 0) GreetLocked();
    // A dial and a TLS handshake have their own limits.
    if (connection_->sent_bytes() == 0) return;
    if (++silent_looks_ == kProbeAfterLooks) {
      raftpb::StreamRequest probe;
      probe.set_probe(true);
      connection_->Send(net::ToFrame(probe));
    }
    if (silent_looks_ >= shared_->options.max_silent_looks && !KDB_MUTANT(silent_stream_is_kept)) {
      LeaveLocked("it does not answer");
    }
  }

  void TakeAnswer(uint64_t run) {
    std::shared_ptr<Lane> sibling;
    {
      MutexLock lock(mu_);
      if (closed_ || leaving_) return;
      silent_looks_ = 0;
      if (std::exchange(run_, run) != run) {
        sibling = sibling_.lock();
        FindOwnIps(/*look_up=*/true);
        GreetLocked();
      }
    }
    if (sibling != nullptr) sibling->LeaveUnlessAt(run);
    shared_->on_answer(peer_, run);
  }

  // Votes and entries must go to the same process.
  void LeaveUnlessAt(uint64_t run) {
    MutexLock lock(mu_);
    if (run_ != 0 && run_ != run) LeaveLocked("another process answers there now");
  }

  void LeaveLocked(std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (std::exchange(leaving_, true)) return;
    shared_->logger->debug("dialling member {} at {} again: {}", peer_.id, peer_.address, why);
    connection_->Close();
  }

  void FlushLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (connection_ == nullptr || batch_.messages_size() == 0) return;
    connection_->Send(net::ToFrame(batch_));
    shared_->sent.Increment(batch_.messages_size());
    batch_.Clear();
    batch_bytes_ = 0;
  }

  void StreamEnded(const absl::Status& why) {
    bool closed;
    {
      MutexLock lock(mu_);
      connection_ = nullptr;
      batch_.Clear();
      batch_bytes_ = 0;
      closed = closed_;
      greeting_.clear();
      run_ = 0;
      silent_looks_ = 0;
      if (std::exchange(leaving_, false) && !closed) OpenLocked();
    }
    if (!closed) {
      Log(why);
      shared_->on_unreachable(peer_.id, why);
    }
    MutexLock lock(shared_->mu);
    if (--shared_->open_streams == 0) shared_->idle.NotifyAll();
  }

  void Log(const absl::Status& why) {
    // What lasts until somebody does something; a peer that is down comes back by itself.
    if (absl::IsFailedPrecondition(why) || absl::IsNotFound(why)) {
      shared_->refusals.Warn(fmt::format("member {} at {} refuses raft streams: {}", peer_.id,
                                         peer_.address, std::string(why.message())),
                             std::chrono::steady_clock::now());
    } else {
      shared_->logger->debug("raft stream to member {} at {} ended: {}", peer_.id, peer_.address,
                             why.ToString());
    }
  }

  const std::shared_ptr<Shared> shared_;
  const raftnode::Peer peer_;

  Mutex mu_;
  raftpb::StreamRequest batch_ ABSL_GUARDED_BY(mu_);  // the next frame
  size_t batch_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  // Shared with its asynchronous operations.
  std::shared_ptr<net::Connection> connection_ ABSL_GUARDED_BY(mu_);
  std::chrono::steady_clock::time_point reopen_at_ ABSL_GUARDED_BY(mu_);
  std::weak_ptr<Lane> sibling_ ABSL_GUARDED_BY(mu_);
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
  // These four describe the present connection.
  std::string greeting_ ABSL_GUARDED_BY(mu_);
  uint64_t run_ ABSL_GUARDED_BY(mu_) = 0;  // 0: none has answered
  int silent_looks_ ABSL_GUARDED_BY(mu_) = 0;
  bool leaving_ ABSL_GUARDED_BY(mu_) = false;
};

RaftTransport::RaftTransport(const TransportOptions& options, net::Dialer& dialer,
                             MemberIdentity self, const obs::Logger& logger, obs::Registry& metrics,
                             OnUnreachable on_unreachable, OnAnswer on_answer)
    : shared_(new Shared{
          .options = options,
          .dialer = dialer,
          .loop = net::AsioExecutor(dialer.io()),
          .self = std::move(self),
          .logger = logger,
          .on_unreachable = std::move(on_unreachable),
          .on_answer = std::move(on_answer),
          .sent = metrics.AddCounter("kdb_raft_messages_sent_total", "Raft messages sent to peers"),
          .dropped = metrics.AddCounter(
              "kdb_raft_messages_dropped_total",
              "Raft messages dropped because the peer is down or its queue is full"),
          .streams = metrics.AddCounter("kdb_raft_streams_opened_total", "Raft streams opened"),
          .refusals = obs::LimitedLog(logger),
          .mu = {},
          .idle = {},
          .own_address = {},
          .members_index = 0,
          .own_ips = {}}) {}

RaftTransport::~RaftTransport() {
  SetPeers({}, 0);
  MutexLock lock(shared_->mu);
  while (shared_->open_streams > 0) shared_->idle.Wait(shared_->mu);
}

void RaftTransport::SetPeers(std::vector<raftnode::Peer> peers, raft::Index members_index) {
  std::map<raft::NodeId, PeerLanes> old;
  MutexLock lock(mu_);
  old.swap(peers_);
  std::vector<PeerLanes> added;
  for (raftnode::Peer& peer : peers) {
    if (peer.id == shared_->self.id) {
      MutexLock own_lock(shared_->mu);
      shared_->own_address = peer.address;
      shared_->members_index = members_index;
      continue;
    }
    auto it = old.find(peer.id);
    if (it != old.end() && it->second.peer.address == peer.address &&
        it->second.peer.uuid == peer.uuid) {
      peers_.insert(old.extract(it));
    } else {
      peers_[peer.id] = {peer, std::make_shared<Lane>(shared_, peer),
                         std::make_shared<Lane>(shared_, peer)};
      added.push_back(peers_[peer.id]);
    }
  }
  for (auto& [id, lanes] : old) {
    lanes.control->Close();
    lanes.appends->Close();
  }
  // This member's own address, which opens each stream, is known by now.
  for (const PeerLanes& lanes : added) {
    lanes.control->Start(lanes.appends);
    lanes.appends->Start(lanes.control);
  }
}

void RaftTransport::NoteHello(const raftpb::Hello& hello, const std::string& from, bool is_member) {
  shared_->dialer.NoteHeard(hello.from_address(), from,
                            {hello.from_ips().begin(), hello.from_ips().end()});
  MutexLock lock(mu_);
  const auto it = peers_.find(hello.from_id());
  if (is_member || it == peers_.end()) return;
  it->second.control->Verify();
  it->second.appends->Verify();
}

void RaftTransport::Send(std::vector<raft::Message> messages) {
  std::vector<raft::NodeId> unreachable;
  {
    MutexLock lock(mu_);
    for (const raft::Message& message : messages) {
      auto it = peers_.find(message.to);
      if (it == peers_.end()) continue;
      Lane& lane = IsBulk(message.type) ? *it->second.appends : *it->second.control;
      if (!lane.Enqueue(message)) {
        shared_->dropped.Increment();
        if (IsBulk(message.type)) unreachable.push_back(message.to);
      }
    }
    for (auto& [id, lanes] : peers_) {
      lanes.control->Flush();
      lanes.appends->Flush();
    }
  }
  for (raft::NodeId id : unreachable) shared_->on_unreachable(id, absl::OkStatus());
}

}  // namespace kdb::member

// Raft messages over the frame protocol (pkg/net). Each peer has two connections: control (votes,
// heartbeats, answers) and appends, so that bulk never delays a heartbeat. Every stream opens with
// who speaks to whom; a mismatch ends it (design 3).
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/net/connection.h"
#include "pkg/net/dialer.h"
#include "pkg/obs/limited_log.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/raft/types.h"
#include "pkg/raftnode/transport.h"
#include "proto/raft.pb.h"

namespace kdb::member {

// A member as a stream names it.
struct MemberIdentity {
  std::string cluster_id;
  uint64_t gid = 0;
  raft::NodeId id = raft::kNoNode;
  std::string uuid;
  uint32_t apply_level = 0;  // the newest that its program knows
  uint64_t run = 0;          // of its process (run_check.h)
};

// What opens a stream to `peer`.
raftpb::Hello HelloTo(const MemberIdentity& self, const raftnode::Peer& peer);

// Where received messages go. Thread-safe.
class RaftSink {
 public:
  virtual ~RaftSink() = default;
  // Judges a stream that comes `from` "host:port". True: its messages may be delivered. False: not
  // yet, and each further frame asks again. NOT_FOUND: the peer is no member any more. The message
  // of an error goes back to the peer.
  virtual absl::StatusOr<bool> Accept(const raftpb::Hello& hello, const std::string& from) = 0;
  virtual void Deliver(std::vector<raft::Message> messages) = 0;
  // When it is another than at Accept, a stream that is open is asked for its hello again.
  virtual uint64_t members_version() const { return 0; }
};

// The receiving side of a server. Refuses streams with UNAVAILABLE while no sink is attached, and
// those meant for another directory with FAILED_PRECONDITION at any time. Thread-safe.
class RaftService {
 public:
  // `uuid` of the server's directory. A stream that the sink has put off for `patience` counts as
  // a second run.
  RaftService(std::string uuid, obs::Logger logger,
              std::chrono::milliseconds patience = std::chrono::seconds(3));

  // The random id that this process answers with; never 0.
  uint64_t run() const { return run_; }

  // `sink` must stay valid until Detach returned.
  void Attach(RaftSink* sink);
  // Waits for deliveries that are under way; open streams are refused at their next message.
  void Detach();

  // For net::Listener.
  std::unique_ptr<net::Handler> Open(std::shared_ptr<net::Connection> connection);
  // On the listener's loop: asks the sink again about the streams that it has put off.
  void Reconsider();
  // The IP addresses of second runs with open streams, by the member that each claims to be.
  std::map<raft::NodeId, std::string> SecondRuns();

 private:
  class Reader;
  struct SecondRun {
    raft::NodeId id = raft::kNoNode;
    std::string host;
  };

  // Logs a refusal that lasts until somebody does something.
  absl::StatusOr<bool> Accept(const raftpb::Hello& hello, const std::string& from);
  absl::StatusOr<bool> Check(const raftpb::Hello& hello, const std::string& from);
  absl::Status Deliver(std::vector<raft::Message> messages);
  // Which sink is attached, counted, and its members_version.
  using Version = std::pair<uint64_t, uint64_t>;
  Version members_version();

  const std::string uuid_;
  const uint64_t run_;
  const std::chrono::milliseconds patience_;
  obs::LimitedLog refusals_;

  Mutex mu_;
  CondVar idle_;
  RaftSink* sink_ ABSL_GUARDED_BY(mu_) = nullptr;
  uint64_t attached_ ABSL_GUARDED_BY(mu_) = 0;
  int delivering_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<Reader*, std::optional<SecondRun>> put_off_ ABSL_GUARDED_BY(mu_);
};

// The identity check that every sink wants: same cluster and group, meant for this member, a
// release from the floor on, and in a shard group the same architecture. The error says what to do.
absl::Status CheckHello(const raftpb::Hello& hello, const MemberIdentity& self);

struct TransportOptions {
  size_t max_queued_bytes = 16 << 20;  // a lane that holds this much drops further messages
  size_t max_request_bytes = 4 << 20;  // of messages in one frame, or one message
  // At each look, a lane opens a broken stream again, or probes a quiet one.
  std::chrono::milliseconds look_every{250};
  int max_silent_looks = 10;  // then the stream is dialled again
};

// The sending side. Messages leave on the thread that sends them.
class RaftTransport final : public raftnode::Transport {
 public:
  using OnUnreachable = std::function<void(raft::NodeId peer, const absl::Status& why)>;
  using OnAnswer = std::function<void(const raftnode::Peer& peer, uint64_t run)>;

  // Its connections run on the loop of `dialer`, which outlives the transport. `on_unreachable` is
  // called, from any thread, when messages to a peer were dropped (OK) or its stream ended: why.
  // Streams end on the loop, and `on_answer` is called there.
  RaftTransport(const TransportOptions& options, net::Dialer& dialer, MemberIdentity self,
                const obs::Logger& logger, obs::Registry& metrics, OnUnreachable on_unreachable,
                OnAnswer on_answer);
  // Closes the streams and waits for them. Not from that loop.
  ~RaftTransport() override;

  // Opens streams to new peers at once; all are held, also while there is nothing to send.
  void SetPeers(std::vector<raftnode::Peer> peers, raft::Index members_index) override;
  // On the loop: a hello has come `from` "host:port". Unless its sender `is_member`, the transport
  // finds out which run is at the member's address now.
  void NoteHello(const raftpb::Hello& hello, const std::string& from, bool is_member);
  void Send(std::vector<raft::Message> messages) override;

 private:
  class Lane;
  struct PeerLanes {
    raftnode::Peer peer;
    // Shared with the handler of the connection that is open.
    std::shared_ptr<Lane> control;
    std::shared_ptr<Lane> appends;
  };
  struct Shared;

  // Shared with the lanes, which outlive their peer's removal until their connection is closed.
  std::shared_ptr<Shared> shared_;
  Mutex mu_;
  std::map<raft::NodeId, PeerLanes> peers_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::member

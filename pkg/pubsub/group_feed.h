// A proxy's connection to the broker of one shard group: finds the leader, keeps what waits for it,
// and looks for the next one when it is gone.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/lifetime.h"
#include "pkg/base/random.h"
#include "pkg/net/leader_search.h"
#include "pkg/pubsub/broker_link.h"
#include "pkg/pubsub/limits.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::pubsub {

// A signal is for a proxy, not a client. It has no order, and may arrive twice.
inline bool IsSignal(const pubsubpb::Request& request) {
  return request.has_publish() && request.publish().kind() == pubsubpb::SIGNAL;
}

// Not thread-safe: used on `executor`.
class GroupFeed final : private BrokerLinkHandler {
 public:
  // Must not destroy the group.
  class Owner {
   public:
    virtual ~Owner() = default;
    // A new leader, which knows of no interest yet.
    virtual void OnLeader(GroupFeed& group) = 0;
    // What known() says is new.
    virtual void OnProgress() = 0;
    virtual void OnHappening(Happening happening) = 0;
    // Gives a request to the lowest group above `gid` that stays and has a leader. False: there is
    // none.
    virtual bool PassOn(uint64_t gid, const Ticket& ticket, const pubsubpb::Request& request) = 0;
  };
  // All outlive it.
  struct Parts {
    BrokerLinks& links;
    Executor& executor;
    const Clock& clock;
    Owner& owner;
  };

  // `deadline`: for the answer to a request.
  GroupFeed(uint64_t gid, std::chrono::milliseconds deadline, const Parts& parts, Random random);
  GroupFeed(const GroupFeed&) = delete;
  GroupFeed& operator=(const GroupFeed&) = delete;

  // Where members are. `leader`, if not empty, is asked first.
  void SetMembers(std::vector<std::string> members, const std::string& leader);

  uint64_t gid() const { return gid_; }
  bool has_leader() const { return has_leader_; }
  // The newest change that the leader has heard of; 0 without one.
  uint64_t known() const { return known_; }
  // Of requests without an answer.
  size_t bytes() const { return bytes_; }
  // No request waits for an answer, and none has for `span`.
  bool QuietFor(Clock::Duration span) const {
    return bytes_ == 0 && parts_.clock.Monotonic() >= ended_at_ + span;
  }
  bool LeaderlessFor(Clock::Duration span) const {
    return !has_leader_ && parts_.clock.Monotonic() >= led_at_ + span;
  }

  // It has a leader, or expects the next one in a moment.
  bool takes_fences() const {
    return has_leader_ || (resume_term_ != 0 && !LeaderlessFor(kHandOverPatience));
  }

  // Subscribers count on this group's messages. Until its first leader is found, they miss them.
  void NoteAwaited() { missed_ |= !had_leader_; }

  // For a leader that is there; Flush sends it.
  void AddInterest(pubsubpb::Kind kind, const std::string& name, uint32_t subscribers);
  // Reports Listening when the leader confirms this change, unless it already has.
  void TellWhenKnown(uint64_t change);
  // Waits for a leader if there is none. Its outcome is a happening, later or now.
  void Submit(const Ticket& ticket, pubsubpb::Request request);
  // `change`: the one up to which interests were added.
  void Flush(uint64_t change);
  // Several times a second.
  void Tick();
  // The group is gone. Requests that were not sent get `error`.
  void Close(const std::string& error);

 private:
  struct Pending {
    Ticket ticket;
    Clock::Duration deadline;
    size_t bytes;
    pubsubpb::Request request;
    bool done = false;  // it has its outcome; its answer is still to come
    // A message that the last leader may have published. It is never sent again.
    bool in_doubt = false;
  };

  void OnFrame(std::shared_ptr<const pubsubpb::BrokerFrame> frame) override;
  void OnClosed(const absl::Status& why) override;
  void OnEvent(const std::shared_ptr<const pubsubpb::BrokerFrame>& frame,
               const pubsubpb::Event& event);
  // The member leads in `term`, which is 0 if it has not told it.
  void Confirm(uint64_t term);
  // The member does not lead, or is gone: on to the next one.
  void Leave(const pubsubpb::NotLeading& word);
  // To the next member, after a pause.
  void Seek(Clock::Duration pause);
  void Connect();
  void DropLink(const pubsubpb::NotLeading& word);
  void Send(Pending pending);
  void SendFrame();
  void AddBytes(size_t bytes);
  void Expire(std::deque<Pending>& queue, std::string_view error);
  // Passes on the waiting requests that any group can answer.
  void PassOnWaiting();
  // It needs no outcome from this group any more.
  void Release(Pending& pending);
  void End(Pending& pending, Outcome outcome);
  void Fail(Pending& pending, std::string error);

  const uint64_t gid_;
  const std::chrono::milliseconds deadline_;
  const Parts parts_;
  net::LeaderSearch search_;
  Lifetime lifetime_;

  std::unique_ptr<BrokerLink> link_;
  bool seeking_ = false;  // Connect is due
  bool has_leader_ = false;
  bool had_leader_ = false;
  bool missed_ = false;       // the next leader is found after a gap
  bool told_of_gap_ = false;  // while it looks for that leader
  uint64_t term_ = 0;         // of the last leader
  uint64_t resume_term_ = 0;  // the last leader has sent all messages before this term
  uint32_t resume_feeds_ = 0;
  bool resuming_ = false;  // interests are being sent, and messages have to wait for all of them
  uint64_t known_ = 0;
  uint64_t overdue_ = 0;  // the change of TellWhenKnown; 0: none
  uint64_t told_ = 0;     // the newest change in what was sent
  Clock::Duration heard_at_{};
  Clock::Duration led_at_;                             // when the search for a leader began
  Clock::Duration ended_at_ = Clock::Duration::min();  // of the last request

  pubsubpb::FeedFrame frame_;  // to be sent
  size_t frame_bytes_ = 0;
  std::deque<Pending> waiting_;  // for a leader
  std::deque<Pending> sent_;     // in the order of their answers
  size_t bytes_ = 0;             // of both
};

}  // namespace kdb::pubsub

#include "pkg/pubsub/group_feed.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::pubsub {
namespace {

// For the first word of a member that is asked whether it leads.
constexpr std::chrono::milliseconds kProbeTimeout{1000};
constexpr size_t kItemBytes = 16;
constexpr char kInDoubt[] =
    "UNKNOWN the connection to the leader of shard group {} broke; the message may or may not have "
    "been published";

// Asking or signalling twice does no harm; publishing twice would.
bool MayRepeat(const pubsubpb::Request& request) {
  return request.has_query() || IsSignal(request);
}

}  // namespace

GroupFeed::GroupFeed(uint64_t gid, std::chrono::milliseconds deadline, const Parts& parts,
                     Random random)
    : gid_(gid),
      deadline_(deadline),
      parts_(parts),
      search_(random),
      led_at_(parts.clock.Monotonic()) {}

void GroupFeed::SetMembers(std::vector<std::string> members, const std::string& leader) {
  search_.SetMembers(std::move(members), link_ == nullptr ? leader : std::string());
  if (link_ == nullptr && !seeking_) Seek({});
}

// --- Finding the leader.

void GroupFeed::Leave(const pubsubpb::NotLeading& word) {
  DropLink(word);
  Seek(search_.Failed(word.leader_address()));
}

void GroupFeed::Seek(Clock::Duration pause) {
  seeking_ = true;
  parts_.executor.PostAfter(pause, lifetime_.Guard([this] { Connect(); }));
}

void GroupFeed::Connect() {
  seeking_ = false;
  const std::string address = search_.Next();
  if (address.empty()) return;  // SetMembers goes on
  heard_at_ = parts_.clock.Monotonic();
  link_ = parts_.links.Connect(gid_, address, *this);
}

void GroupFeed::DropLink(const pubsubpb::NotLeading& word) {
  const uint64_t next_term = word.next_term();
  link_.reset();
  if (std::exchange(has_leader_, false)) {
    led_at_ = parts_.clock.Monotonic();
    resume_term_ = next_term;
    resume_feeds_ = word.feeds();
    missed_ = true;
    told_of_gap_ = false;
  }
  known_ = told_ = 0;
  frame_.Clear();
  frame_bytes_ = 0;
  std::deque<Pending> sent = std::exchange(sent_, {});
  while (!sent.empty()) {
    Pending& last = sent.back();
    if (IsBareFence(last.request) && next_term == 0) End(last, {.ticket = last.ticket});
    last.in_doubt = next_term == 0 && !MayRepeat(last.request);
    if (!last.done) waiting_.push_front(std::move(last));
    sent.pop_back();
  }
}

void GroupFeed::Confirm(uint64_t term) {
  if (has_leader_) return;
  has_leader_ = had_leader_ = true;
  TellWhenKnown(1);
  resuming_ = term != 0 && term == resume_term_;
  const bool missed = std::exchange(missed_, false) && !resuming_;
  if (missed && !KDB_MUTANT(feed_hides_gap)) parts_.owner.OnHappening(Gap());
  search_.Found();
  parts_.owner.OnLeader(*this);
  if (std::exchange(resuming_, false)) {
    frame_bytes_ += kItemBytes;
    frame_.set_resume(true);
    frame_.set_feeds(resume_feeds_);
  }
  std::deque<Pending> waiting = std::exchange(waiting_, {});
  // A message in doubt counts no receivers after a fail-over: a crash is a gap for all subscribers.
  // If only this connection broke, other proxies see no gap, so the publisher must be told.
  const bool failed_over = std::exchange(term_, term) != term || term == 0;
  for (Pending& pending : waiting) {
    if (pending.in_doubt) {
      pending.in_doubt = !failed_over;
      End(pending, {.ticket = pending.ticket});
    }
    if (!pending.done) Send(std::move(pending));
  }
  SendFrame();
}

void GroupFeed::OnClosed(const absl::Status& /*why*/) { Leave({}); }

// --- What the leader says.

void GroupFeed::OnFrame(std::shared_ptr<const pubsubpb::BrokerFrame> frame) {
  heard_at_ = parts_.clock.Monotonic();
  if (frame->has_not_leading()) return Leave(frame->not_leading());
  Confirm(frame->term());
  for (const pubsubpb::Event& event : frame->events()) OnEvent(frame, event);
  if (frame_.confirmed() != 0) SendFrame();
}

void GroupFeed::OnEvent(const std::shared_ptr<const pubsubpb::BrokerFrame>& frame,
                        const pubsubpb::Event& event) {
  if (event.has_message()) {
    return parts_.owner.OnHappening(MessageRef(frame, &event.message()));
  }
  if (event.kind_case() == pubsubpb::Event::kChange) {
    known_ = event.change();
    if (overdue_ != 0 && known_ >= overdue_) {
      overdue_ = 0;
      parts_.owner.OnHappening(Listening());
    }
    return parts_.owner.OnProgress();
  }
  if (event.gap()) return parts_.owner.OnHappening(Gap());
  if (event.confirm() != 0) {
    AddBytes(0);
    return frame_.set_confirmed(event.confirm());
  }
  const bool answers = event.has_answer() || event.kind_case() == pubsubpb::Event::kReceivers;
  if (!answers || sent_.empty()) return;  // of a later release
  Pending pending = std::move(sent_.front());
  sent_.pop_front();
  // The signal's proxy may not have found this leader, but that of another group.
  const bool unheard = IsSignal(pending.request) && event.receivers() == 0 && !pending.done;
  if (unheard && parts_.owner.PassOn(gid_, pending.ticket, pending.request))
    return Release(pending);
  Outcome outcome{.ticket = pending.ticket, .receivers = event.receivers()};
  if (event.has_answer()) outcome.answer = {frame, &event.answer()};
  End(pending, std::move(outcome));
}

// --- What it is sent.

void GroupFeed::TellWhenKnown(uint64_t change) {
  if (change > known_) overdue_ = std::max(overdue_, change);
}

void GroupFeed::AddInterest(pubsubpb::Kind kind, const std::string& name, uint32_t subscribers) {
  AddBytes(name.size());
  pubsubpb::Interest& interest = *frame_.add_interests();
  interest.set_kind(kind);
  interest.set_name(name);
  interest.set_subscribers(subscribers);
}

void GroupFeed::Submit(const Ticket& ticket, pubsubpb::Request request) {
  const size_t bytes = request.ByteSizeLong() + kItemBytes;
  Pending pending{.ticket = ticket,
                  .deadline = parts_.clock.Monotonic() + deadline_,
                  .bytes = bytes,
                  .request = std::move(request)};
  bytes_ += pending.bytes;
  if (has_leader_) return Send(std::move(pending));
  waiting_.push_back(std::move(pending));
}

void GroupFeed::Send(Pending pending) {
  AddBytes(pending.bytes);
  *frame_.add_requests() = pending.request;  // it may go to the next leader, too
  sent_.push_back(std::move(pending));
}

void GroupFeed::AddBytes(size_t bytes) {
  if (frame_bytes_ + bytes > kFrameBytes) SendFrame();
  frame_bytes_ += bytes + kItemBytes;
}

void GroupFeed::SendFrame() {
  if (frame_bytes_ == 0) return;
  frame_.set_paused(resuming_);
  link_->Send(frame_);
  frame_ = pubsubpb::FeedFrame();
  frame_bytes_ = 0;
}

void GroupFeed::Flush(uint64_t change) {
  if (!has_leader_) return;
  if (change > told_) {
    AddBytes(0);
    frame_.set_change(change);
    told_ = change;
  }
  SendFrame();
}

void GroupFeed::Close(const std::string& error) {
  DropLink({});
  for (Pending& pending : std::exchange(waiting_, {})) Fail(pending, error);
}

// --- Time.

void GroupFeed::Tick() {
  Expire(waiting_, "TIMEOUT no leader for shard group {} within {:g} s; nothing was published");
  Expire(
      sent_,
      "UNKNOWN no answer from shard group {} within {:g} s; the message may or may not have been "
      "published");
  PassOnWaiting();
  if (!takes_fences()) {
    for (Pending& pending : waiting_) {
      if (IsBareFence(pending.request)) End(pending, {.ticket = pending.ticket});
    }
  }
  if (had_leader_ && LeaderlessFor(kGapPatience) && !std::exchange(told_of_gap_, true)) {
    parts_.owner.OnHappening(Gap());
  }
  if (link_ == nullptr) return;
  const Clock::Duration patience = has_leader_ ? kLeaderSilence : kProbeTimeout;
  if (parts_.clock.Monotonic() - heard_at_ > patience) Leave({});
}

void GroupFeed::Expire(std::deque<Pending>& queue, std::string_view error) {
  const Clock::Duration now = parts_.clock.Monotonic();
  for (Pending& pending : queue) {
    if (pending.deadline > now) break;
    if (!pending.done) Fail(pending, fmt::format(fmt::runtime(error), gid_, Seconds(deadline_)));
  }
  while (&queue == &waiting_ && !queue.empty() && queue.front().done) queue.pop_front();
}

void GroupFeed::Fail(Pending& pending, std::string error) {
  End(pending, {.ticket = pending.ticket, .error = std::move(error)});
}

void GroupFeed::PassOnWaiting() {
  for (Pending& pending : waiting_) {
    if (pending.done || !MayRepeat(pending.request) || IsBareFence(pending.request)) continue;
    if (!parts_.owner.PassOn(/*gid=*/0, pending.ticket, pending.request)) return;
    Release(pending);
  }
}

void GroupFeed::Release(Pending& pending) {
  pending.done = true;
  bytes_ -= pending.bytes;
  ended_at_ = parts_.clock.Monotonic();
}

// No error may say that a message in doubt was not published.
void GroupFeed::End(Pending& pending, Outcome outcome) {
  if (pending.done) return;
  Release(pending);
  if (pending.in_doubt) outcome = {.ticket = pending.ticket, .error = fmt::format(kInDoubt, gid_)};
  parts_.owner.OnHappening(std::move(outcome));
}

}  // namespace kdb::pubsub

#include "pkg/rounds/random/link_test.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "pkg/wire/loan.h"
#include "pkg/wire/read_lane.h"

namespace kdb::rounds::random_test {
namespace {

// Both ends of a link. Messages on their way keep it alive.
class Stream : public std::enable_shared_from_this<Stream>, private LinkEnds {
 public:
  explicit Stream(LinkEnds ends) : LinkEnds(std::move(ends)) {}

  void Detach() { detached_ = true; }
  void ToMember(std::function<void(Stream&)> request) {
    if (group.down() || !Carries()) return;
    Queue(requests_, [this, request = std::move(request)] { request(*this); });
  }

  void Greet() {
    ToProxy([this] { handler.OnApplyLevel(group.state().stats().apply_level); });
  }

  void OpenSession(uint64_t id) {
    if (!Leads()) {
      return ToProxy([this, id, hint = group.leader()] {
        handler.OnSessionRefused(id, wire::BatchCode::kNotLeader, hint);
      });
    }
    const auto opened = *kv::DecodeOpenedSession(group.Apply(kv::EntryKind::kOpenSession, {}));
    ToProxy([=, this] { handler.OnSessionOpened(id, opened.session, opened.log_time_ms); });
  }

  void CloseSession(uint64_t session) {
    if (!Leads()) return;
    Queue(commits_,
          [=, this] { group.Apply(kv::EntryKind::kCloseSession, kv::EncodeSessions({session})); });
  }

  void Write(const std::string& batch) {
    if (!Leads() || Happens(faults.busy)) {
      const wire::BatchHeader head = *wire::DecodeBatchHeader(batch);
      return AnswerWrite(Refusal(head.session, head.seq, WhyRefused(batch)));
    }
    Queue(commits_, [this, batch = Throttled(batch), term = group.term()] {
      const bool deposed = group.term() != term;
      // A log is cut at one place, so all entries after a lost one are lost too.
      lost_tail_ = deposed && (lost_tail_ || Happens(2));
      if (lost_tail_) return;
      std::string reply = group.Apply(kv::EntryKind::kBatch, batch);
      if (!deposed) AnswerWrite(std::move(reply));
    });
  }

  // Reads, walks and writes pass each other.
  void Read(uint64_t id, const std::string& batch) {
    Queue(reads_.at(static_cast<size_t>(wire::LaneOf(id))), [=, this] {
      std::string reply =
          Leads() ? CutShort(group.Read(id, batch)) : Refusal(0, id, wire::BatchCode::kNotLeader);
      ToProxy([this, reply = std::move(reply)] { handler.OnReadReply(reply); });
    });
  }

 private:
  using Lane = testing::SimLoop::Duration;  // when its last task is due

  bool Leads() const { return group.leader() == member; }
  bool Happens(uint64_t one_in) { return one_in > 0 && loop.random().OneIn(one_in); }

  void Queue(Lane& lane, Task task) {
    const uint64_t longest_us = Happens(faults.stalls) ? 5000 : 300;
    const std::chrono::microseconds delay(loop.random().Uniform(longest_us));
    lane = std::max(lane + Lane(1), loop.Now() + delay);
    loop.After(lane - loop.Now(),
               [self = shared_from_this(), task = std::move(task)]() mutable { task(); });
  }

  // Marks some ops, as a leader does while their slots move.
  std::string Throttled(const std::string& bytes) {
    wire::Batch batch = wire::DecodeBatch(bytes).value();
    wire::BatchBuilder builder;
    for (wire::Op& op : batch.ops) {
      op.throttled = op.may_defer && !op.bounded_reply && Happens(faults.busy);
      builder.AddOp(op);
    }
    return builder.Finish(batch.header);
  }

  // A full disk still takes the ops that end loans.
  wire::BatchCode WhyRefused(std::string_view batch) {
    if (!Leads()) return wire::BatchCode::kNotLeader;
    const bool full = Happens(4) && batch.find(wire::kLoanCommand) == batch.npos;
    return full ? wire::BatchCode::kDiskFull : wire::BatchCode::kBusy;
  }

  std::string Refusal(uint64_t session, uint64_t seq, wire::BatchCode code) {
    wire::BatchReply reply{.session = session, .seq = seq, .code = code};
    if (Happens(2)) reply.hint = group.leader();
    return wire::BatchReplyBuilder::Refusal(reply);
  }

  std::string CutShort(const std::string& bytes) {
    const wire::BatchReply whole = wire::DecodeBatchReply(bytes).value();
    if (whole.code != wire::BatchCode::kExecuted) return bytes;
    wire::BatchReplyBuilder reply;
    reply.Start(whole.session, whole.seq, whole.log_time_ms);
    bool full = false;
    for (const wire::Result& result : whole.results) {
      full = full || Happens(faults.full_read);
      const bool cold =
          wire::LaneOf(whole.seq) == wire::ReadLane::kFirst && Happens(faults.full_read);
      reply.AddResult(full || cold ? wire::Result{.code = wire::ResultCode::kByIndex} : result);
    }
    return reply.Finish();
  }

  void AnswerWrite(std::string reply) {
    ToProxy([this, reply = std::move(reply)] { handler.OnWriteReply(reply); });
  }

  void ToProxy(Task answer) {
    if (!Carries()) return;
    Queue(replies_, [this, answer = std::move(answer)]() mutable { Tell(std::move(answer)); });
  }

  void Tell(Task news) {
    executor.Post([self = shared_from_this(), news = std::move(news)]() mutable {
      if (!self->detached_) news();
    });
  }

  // Returns false if the link is broken, or breaks now.
  bool Carries() {
    if (broken_ || !Happens(faults.breaks)) return !broken_;
    broken_ = true;
    const std::chrono::milliseconds delay(loop.random().Uniform(5));
    loop.After(delay, [this, self = shared_from_this()] {
      Tell([this] {
        Detach();
        handler.OnBroken(absl::UnavailableError("broken"));
      });
    });
    return false;
  }

  bool broken_ = false;
  bool detached_ = false;
  bool lost_tail_ = false;
  Lane requests_{0}, commits_{0}, replies_{0};
  std::array<Lane, wire::kReadLanes> reads_{};
};

class FaultyLink final : public routing::ShardLink {
 public:
  explicit FaultyLink(LinkEnds ends) : stream_(std::make_shared<Stream>(std::move(ends))) {
    stream_->ToMember(&Stream::Greet);
  }
  ~FaultyLink() override { stream_->Detach(); }

  void OpenSession(uint64_t id) override {
    stream_->ToMember([id](Stream& stream) { stream.OpenSession(id); });
  }
  void CloseSession(uint64_t session) override {
    stream_->ToMember([session](Stream& stream) { stream.CloseSession(session); });
  }
  void SendWrite(std::string batch) override {
    stream_->ToMember([batch = std::move(batch)](Stream& stream) { stream.Write(batch); });
  }
  void SendRead(uint64_t id, std::string batch) override {
    stream_->ToMember([id, batch = std::move(batch)](Stream& stream) { stream.Read(id, batch); });
  }

 private:
  const std::shared_ptr<Stream> stream_;
};

}  // namespace

std::unique_ptr<routing::ShardLink> NewFaultyLink(LinkEnds ends) {
  return std::make_unique<FaultyLink>(std::move(ends));
}

}  // namespace kdb::rounds::random_test

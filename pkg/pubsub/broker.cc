#include "pkg/pubsub/broker.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "pkg/pubsub/limits.h"
#include "pkg/redis/changed_keys.h"
#include "pkg/redis/glob.h"

namespace kdb::pubsub {
namespace {

using pubsubpb::Kind;

constexpr size_t kEventBytes = 16;         // beside names and payload
constexpr size_t kKeptMessageBytes = 112;  // the same in the backlog
constexpr size_t kKeptBytes = 16 << 10;    // of a frame's memory, for the next one

size_t BytesOf(const pubsubpb::Message& message) {
  return message.channel().size() + message.payload().size();
}

uint64_t Subscribers(const auto& takers) {
  uint64_t subscribers = 0;
  for (const auto& taker : takers) subscribers += taker.subscribers;
  return subscribers;
}

}  // namespace

class Broker::Feed {
 public:
  explicit Feed(Send send) : send(std::move(send)) {}

  void Flush() {
    if (bytes == 0) return;
    send(frame);
    if (bytes > kKeptBytes) frame = pubsubpb::BrokerFrame();
    frame.Clear();
    bytes = 0;
  }

  Send send;
  pubsubpb::BrokerFrame frame;
  size_t bytes = 0;     // of `frame`, about
  uint64_t newest = 0;  // message that it was given
  bool paused = false;
  bool ended = false;
  Requests waiting;  // for other feeds

  bool unconfirmed = false;    // it was given messages since it was last asked to confirm
  std::deque<uint64_t> asked;  // rounds that it has yet to confirm
  uint64_t asked_at_tick = 0;  // the oldest of them at the last tick
  bool lagging = false;        // it took a whole tick, so no answer waits for it
  // Answers to its requests, in order, each with the round that it waits for.
  std::deque<std::pair<uint64_t, pubsubpb::Event>> answers;
};

Broker::Broker() = default;
Broker::~Broker() = default;

void Broker::StartTerm(bool is_first) {
  takes_requests_ = true;
  backlog_.emplace();
  backlog_bytes_ = 0;
  backlog_ticks_ = 0;
  feeds_handed_over_ = feeds_resumed_ = 0;
  knows_feeds_ = is_first;
  NoteSettled();
}

void Broker::EndTerm(pubsubpb::BrokerFrame last) {
  auto resumes = [](const auto& feed) { return !feed->ended; };
  last.mutable_not_leading()->set_feeds(
      static_cast<uint32_t>(std::count_if(feeds_.begin(), feeds_.end(), resumes)));
  ReleaseAnswers(UINT64_MAX);
  Flush();
  backlog_.reset();
  knows_feeds_ = false;
  NoteSettled();
  for (const auto& feed : feeds_) {
    if (std::exchange(feed->ended, true)) continue;
    feed->send(last);
    feed->asked.clear();
    feed->waiting.Clear();
    DropInterests(*feed);
  }
}

void Broker::Tick() {
  if (backlog_ && ++backlog_ticks_ > kBacklogTime / kReassureEvery) backlog_.reset();
  NoteSettled();
  HandleWaiting();
  for (const auto& feed : feeds_) {
    const uint64_t oldest = feed->asked.empty() ? 0 : feed->asked.front();
    feed->lagging = std::exchange(feed->asked_at_tick, oldest) == oldest && oldest != 0;
  }
  ReleaseAnswers(OpenRound());
  Flush();
}

Broker::Feed* Broker::Open(Send send) {
  return feeds_.emplace_back(std::make_unique<Feed>(std::move(send))).get();
}

void Broker::Close(Feed* feed) {
  DropInterests(*feed);
  std::erase_if(feeds_, [feed](const auto& f) { return f.get() == feed; });
  ReleaseAnswers(OpenRound());
  Flush();
}

void Broker::DropInterests(const Feed& feed) {
  awaited_.Drop(&feed);
  for (size_t kind = 0; kind < kKinds; ++kind) {
    absl::erase_if(topics_[kind], [&](auto& topic) {
      Takers& takers = topic.second;
      auto taker = std::ranges::find(takers, &feed, &Taker::feed);
      if (taker == takers.end()) return false;
      takers.erase(taker);
      CountSubscribers(kind, topic.first, takers);
      if (takers.empty() && kind == pubsubpb::PATTERN) patterns_.Remove(topic.first);
      return takers.empty();
    });
  }
  NoteTracking();
}

void Broker::NoteTracking() {
  wants_changed_keys_ = topics_[pubsubpb::SIGNAL].contains(std::string(redis::kChangedKeysSignal));
}

void Broker::Handle(Feed& feed, const pubsubpb::FeedFrame& frame) {
  if (feed.ended) return;
  feed.paused = frame.paused();
  for (const pubsubpb::Interest& interest : frame.interests()) SetInterest(feed, interest);
  if (!frame.interests().empty()) NoteTracking();
  if (frame.resume()) {
    Replay(feed);
    ++feeds_resumed_;
    feeds_handed_over_ = std::max(feeds_handed_over_, frame.feeds());
    HandleWaiting();
  }
  knows_feeds_ |= !feed.paused;
  NoteSettled();
  if (frame.change() != 0) AddEvent(feed, 0).set_change(frame.change());
  while (!feed.asked.empty() && feed.asked.front() <= frame.confirmed()) feed.asked.pop_front();
  feed.lagging &= !feed.asked.empty();
  if (frame.confirmed() != 0) ReleaseAnswers(OpenRound());
  if (AwaitsFeeds() || !feed.waiting.empty()) {
    feed.waiting.MergeFrom(frame.requests());
  } else {
    HandleRequests(feed, frame.requests());
  }
  Flush();
}

bool Broker::AwaitsFeeds() const {
  return backlog_ && feeds_resumed_ < feeds_handed_over_ &&
         backlog_ticks_ < kHandOverPatience / kReassureEvery;
}

void Broker::HandleWaiting() {
  if (AwaitsFeeds()) return;
  for (const auto& feed : feeds_) HandleRequests(*feed, std::exchange(feed->waiting, {}));
}

void Broker::HandleRequests(Feed& feed, const Requests& requests) {
  if (!takes_requests_) return;  // the feed sends them to the next leader
  bool fence = false;
  for (const pubsubpb::Request& request : requests) {
    HandleRequest(feed, request);
    fence |= request.fence();
  }
  if (!fence) return;
  AskToConfirm(feed);
  ReleaseAnswers(OpenRound());
}

// The publisher's own subscriptions come before its reply, as in Redis.
void Broker::HandleRequest(Feed& feed, const pubsubpb::Request& request) {
  pubsubpb::Event answer;
  if (request.has_query()) {
    *answer.mutable_answer() = Answer(request.query());
  } else {
    answer.set_receivers(Deliver(request.publish()));
  }
  if (request.fence() || !feed.answers.empty()) {
    feed.answers.emplace_back(request.fence() ? round_ + 1 : 0, std::move(answer));
  } else {
    const size_t bytes = request.has_query() ? answer.ByteSizeLong() : 0;
    AddEvent(feed, bytes) = std::move(answer);
  }
}

// The asker needs no confirmation: its answer follows its messages on one connection.
void Broker::AskToConfirm(const Feed& asker) {
  ++round_;
  for (const auto& feed : feeds_) {
    if (feed.get() == &asker || feed->ended || feed->lagging) continue;
    if (!std::exchange(feed->unconfirmed, false)) continue;
    feed->asked.push_back(round_);
    AddEvent(*feed, 0).set_confirm(round_);
  }
}

uint64_t Broker::OpenRound() const {
  uint64_t open = UINT64_MAX;
  for (const auto& feed : feeds_) {
    if (!feed->lagging && !feed->asked.empty()) open = std::min(open, feed->asked.front());
  }
  return open;
}

void Broker::ReleaseAnswers(uint64_t open_round) {
  for (const auto& feed : feeds_) {
    auto& answers = feed->answers;
    for (; !answers.empty() && answers.front().first < open_round; answers.pop_front()) {
      const size_t bytes = answers.front().second.ByteSizeLong();
      AddEvent(*feed, bytes) = std::move(answers.front().second);
    }
  }
}

void Broker::Publish(const std::vector<pubsubpb::Message>& messages) {
  for (const pubsubpb::Message& message : messages) Deliver(message);
  Flush();
}

void Broker::NoteGap() {
  backlog_.reset();
  for (const auto& feed : feeds_) {
    if (!feed->ended) AddEvent(*feed, 0).set_gap(true);
  }
  Flush();
}

void Broker::CountSubscribers(size_t kind, const std::string& name, const Takers& takers) {
  if (kind == pubsubpb::SIGNAL) return;
  subscribers_.Set(static_cast<SubscriberTable::Kind>(kind), name, Subscribers(takers));
}

void Broker::SetInterest(Feed& feed, const pubsubpb::Interest& interest) {
  if (!pubsubpb::Kind_IsValid(interest.kind())) return;  // of a later release
  if (interest.kind() == pubsubpb::SIGNAL) {
    awaited_.Set(&feed, interest.name(), interest.subscribers() > 0);
  }
  Topics& topics = topics_[interest.kind()];
  if (interest.subscribers() > 0) {
    Takers& takers = topics[interest.name()];
    if (takers.empty() && interest.kind() == pubsubpb::PATTERN) patterns_.Add(interest.name());
    auto taker = std::ranges::find(takers, &feed, &Taker::feed);
    if (taker == takers.end()) taker = takers.insert(taker, {&feed, 0});
    taker->subscribers = interest.subscribers();
    return CountSubscribers(interest.kind(), interest.name(), takers);
  }
  auto topic = topics.find(interest.name());
  if (topic == topics.end()) return;
  Takers& takers = topic->second;
  const auto taker = std::ranges::find(takers, &feed, &Taker::feed);
  if (taker != takers.end()) takers.erase(taker);
  CountSubscribers(interest.kind(), interest.name(), takers);
  if (!takers.empty()) return;
  if (interest.kind() == pubsubpb::PATTERN) patterns_.Remove(interest.name());
  topics.erase(topic);
}

// Calls `visit` with the takers of each name that the message goes to.
template <typename Visit>
void Broker::ForEachTopic(const pubsubpb::Message& message, Visit visit) const {
  if (!pubsubpb::Kind_IsValid(message.kind()) || message.kind() == pubsubpb::PATTERN) return;
  const Topics& topics = topics_[message.kind()];
  if (auto topic = topics.find(message.channel()); topic != topics.end()) visit(topic->second);
  if (message.kind() != pubsubpb::CHANNEL) return;
  patterns_.Match(message.channel(), [&](const std::string& pattern) {
    visit(topics_[pubsubpb::PATTERN].at(pattern));
  });
}

uint64_t Broker::Deliver(const pubsubpb::Message& message) {
  ++delivered_;
  if (message.kind() != pubsubpb::SIGNAL) ++published_;
  if (backlog_) Keep(message);
  uint64_t receivers = 0;
  ForEachTopic(message, [&](const Takers& takers) {
    receivers += Subscribers(takers);
    for (const Taker& taker : takers) {
      const bool has_it = std::exchange(taker.feed->newest, delivered_) == delivered_;
      if (!has_it && !taker.feed->paused) Hand(message, *taker.feed);
    }
  });
  return receivers;
}

void Broker::Hand(const pubsubpb::Message& message, Feed& feed) {
  *AddEvent(feed, BytesOf(message)).mutable_message() = message;
  feed.unconfirmed = true;
}

void Broker::Keep(const pubsubpb::Message& message) {
  // A proxy invalidates all keys when it finds a new leader, so it needs no replay of these.
  if (message.kind() == pubsubpb::SIGNAL && message.channel() == redis::kChangedKeysSignal) return;
  backlog_bytes_ += BytesOf(message) + kKeptMessageBytes;
  if (backlog_bytes_ > kMaxBacklogBytes) return backlog_.reset();
  backlog_->push_back(message);
}

void Broker::Replay(Feed& feed) {
  if (!backlog_) return AddEvent(feed, 0).set_gap(true);
  for (const pubsubpb::Message& message : *backlog_) {
    bool wanted = false;
    ForEachTopic(message, [&](const Takers& takers) {
      wanted |= std::ranges::count(takers, &feed, &Taker::feed) > 0;
    });
    if (wanted) Hand(message, feed);
  }
}

pubsubpb::Answer Broker::Answer(const pubsubpb::Query& query) const {
  pubsubpb::Answer answer;
  if (!pubsubpb::Kind_IsValid(query.kind())) return answer;
  const Topics& topics = topics_[query.kind()];
  switch (query.about()) {
    case pubsubpb::Query::MATCHING:
      FindMatching(query, &answer);
      break;
    case pubsubpb::Query::SUBSCRIBERS:
      for (const std::string& name : query.names()) {
        auto topic = topics.find(name);
        answer.add_names(name);
        answer.add_subscribers(topic == topics.end() ? 0 : Subscribers(topic->second));
      }
      break;
    case pubsubpb::Query::COUNT:
      answer.set_count(topics.size());
      break;
    default:
      break;
  }
  return answer;
}

void Broker::FindMatching(const pubsubpb::Query& query, pubsubpb::Answer* answer) const {
  size_t bytes = 0;
  for (const auto& [name, takers] : topics_[query.kind()]) {
    if (query.names_size() > 0 && !redis::GlobMatch(query.names(0), name)) continue;
    bytes += name.size() + kEventBytes;
    if (bytes > kMaxAnswerBytes) {
      answer->clear_names();
      answer->set_too_many(true);
      return;
    }
    answer->add_names(name);
  }
}

pubsubpb::Event& Broker::AddEvent(Feed& feed, size_t bytes) {
  if (feed.bytes + bytes > kFrameBytes) feed.Flush();
  if (feed.bytes == 0) waiting_.push_back(&feed);
  feed.bytes += bytes + kEventBytes;
  return *feed.frame.add_events();
}

void Broker::Flush() {
  for (Feed* feed : waiting_) feed->Flush();
  waiting_.clear();
}

}  // namespace kdb::pubsub

#include "pkg/proxy/client_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "pkg/base/coding.h"

namespace kdb::proxy {
namespace {

constexpr std::string_view kRequestsSignal = "client requests";
constexpr std::string_view kAnswersPrefix = "client answers to ";
constexpr size_t kRememberedRequests = 4096;

std::string AnswersSignal(uint64_t proxy) { return fmt::format("{}{}", kAnswersPrefix, proxy); }

// Whether the filter names only ids that the caller's proxy has handed out.
bool NamesOnlyNeighbours(const ClientFilter& filter, uint64_t caller) {
  auto is_neighbour = [caller](uint64_t id) {
    return id >> kClientCounterBits == caller >> kClientCounterBits;
  };
  return !filter.ids.empty() && std::ranges::all_of(filter.ids, is_neighbour);
}

uint64_t MostMatches(const ClientFilter& filter) {
  if (!filter.ids.empty()) return filter.ids.size();
  return filter.address ? 1 : UINT64_MAX;
}

bool ConcernsExchange(const pubsub::Happening& happening) {
  if (const auto* message = std::get_if<pubsub::MessageRef>(&happening)) {
    const std::string& signal = (*message)->channel();
    return (*message)->kind() == pubsubpb::SIGNAL &&
           (signal == kRequestsSignal || signal.starts_with(kAnswersPrefix));
  }
  return std::holds_alternative<pubsub::Outcome>(happening);
}

}  // namespace

ClientExchange::ClientExchange(const Parts& parts)
    : parts_(parts),
      unanswered_(
          parts.metrics.AddCounter("kdb_proxy_unanswered_proxies_total",
                                   "Times that a CLIENT command answered without another proxy")) {}

void ClientExchange::Start(size_t receiver, Executor& executor) {
  receiver_ = receiver;
  executor_ = &executor;
  std::vector<pubsub::Change> signals = {{pubsubpb::SIGNAL, std::string(kRequestsSignal)},
                                         {pubsubpb::SIGNAL, AnswersSignal(parts_.proxy)}};
  parts_.uplink.Subscribe({receiver_}, pubsub::Share(std::move(signals)));
}

void ClientExchange::Publish(std::string signal, std::string payload, uint64_t number) {
  parts_.uplink.Submit({receiver_, /*client=*/0, number}, /*gid=*/0,
                       pubsub::SignalRequest(std::move(signal), std::move(payload)));
}

void ClientExchange::Deliver(std::vector<pubsub::Happening> happenings) {
  std::erase_if(happenings, [](const auto& happening) { return !ConcernsExchange(happening); });
  if (happenings.empty()) return;
  executor_->Post([this, happenings = std::move(happenings)] {
    for (const pubsub::Happening& happening : happenings) {
      const auto* message = std::get_if<pubsub::MessageRef>(&happening);
      if (message == nullptr) {
        OnOutcome(std::get<pubsub::Outcome>(happening));
      } else if ((*message)->channel() == kRequestsSignal) {
        OnRequest((*message)->payload());
      } else {
        OnAnswer((*message)->payload());
      }
    }
  });
}

// --- The proxy that asks.

void ClientExchange::Run(uint64_t caller, ClientRequest request, ClientAnswerDone done) {
  if (NamesOnlyNeighbours(request.filter, caller)) {
    return RunClientRequest(request, parts_.clients, parts_.info.pause, parts_.clock,
                            std::move(done));
  }
  auto ask = [this, request, done = std::move(done)](ClientAnswer own) mutable {
    const uint64_t enough = MostMatches(request.filter);
    if (own.count >= enough) return done(std::move(own));
    executor_->Post([this, request = std::move(request),
                     gathering = Gathering{std::move(own), std::move(done), enough}]() mutable {
      Ask(request, std::move(gathering));
    });
  };
  RunClientRequest(request, parts_.clients, parts_.info.pause, parts_.clock, std::move(ask));
}

void ClientExchange::Ask(const ClientRequest& request, Gathering gathering) {
  const uint64_t number = ++last_number_;
  gatherings_.emplace(number, std::move(gathering));
  std::string payload;
  AppendLittle(payload, parts_.proxy);
  AppendVarint(payload, number);
  Publish(std::string(kRequestsSignal), payload + EncodeClientRequest(request), number);
  executor_->PostAfter(kProxyPatience, [this, number] { End(number); });
}

// The broker sends the request back to this proxy before it says how many proxies got it.
void ClientExchange::OnOutcome(const pubsub::Outcome& outcome) {
  const uint64_t number = outcome.ticket.number;
  const auto found = gatherings_.find(number);
  if (found == gatherings_.end()) return;
  if (!outcome.error.empty()) return End(number);
  Gathering& gathering = found->second;
  gathering.asked = outcome.receivers - (gathering.echoed && outcome.receivers > 0 ? 1 : 0);
  EndIfComplete(number);
}

void ClientExchange::OnAnswer(std::string_view payload) {
  ByteReader in(payload);
  const auto proxy = in.Little<uint64_t>();
  const uint64_t number = in.Varint(), part = in.Varint(), parts = in.Varint();
  ClientAnswer answer{in.Varint()};
  while (in.ok() && !in.done())
    answer.lines.push_back({in.Varint(), std::string(in.LengthPrefixed())});
  const auto found = gatherings_.find(number);
  if (!in.ok() || found == gatherings_.end()) return;  // a late proxy was counted by End
  Gathering& gathering = found->second;
  std::map<uint64_t, ClientAnswer>& received = gathering.parts[proxy];
  if (!received.emplace(part, std::move(answer)).second || received.size() != parts) return;
  for (auto& [index, each] : received) gathering.sum.Add(std::exchange(each, {}));
  ++gathering.answered;
  EndIfComplete(number);
}

void ClientExchange::EndIfComplete(uint64_t number) {
  Gathering& gathering = gatherings_.at(number);
  if (gathering.sum.count >= gathering.enough) gathering.asked = gathering.answered;
  if (gathering.asked && gathering.answered >= *gathering.asked) End(number);
}

void ClientExchange::End(uint64_t number) {
  auto ended = gatherings_.extract(number);
  if (ended.empty()) return;
  Gathering& gathering = ended.mapped();
  // Without the broker's count, any number of proxies may be missing. That counts as one.
  const uint64_t asked = gathering.asked.value_or(gathering.answered + 1);
  const uint64_t missing = asked - std::min(asked, gathering.answered);
  parts_.info.unanswered_proxies.fetch_add(missing);
  unanswered_.Increment(static_cast<double>(missing));
  gathering.sum.missing_proxies = missing;
  gathering.done(std::move(gathering.sum));
}

// --- The proxies that answer.

void ClientExchange::OnRequest(std::string_view payload) {
  ByteReader in(payload);
  const auto proxy = in.Little<uint64_t>();
  const uint64_t number = in.Varint();
  const std::optional<ClientRequest> request = DecodeClientRequest(in.rest());
  if (!in.ok() || !request) return;  // the other proxy counts this one as missing
  if (proxy == parts_.proxy) {
    const auto found = gatherings_.find(number);
    if (found != gatherings_.end()) found->second.echoed = true;
    return;
  }
  const bool sets_pause = request->verb >= ClientRequest::Verb::kPauseWrites;
  const auto supersedes = [&](const SeenRequest& seen) {
    return seen.proxy == proxy &&
           (seen.number == number || (sets_pause && seen.sets_pause && seen.number > number));
  };
  if (std::ranges::any_of(seen_, supersedes)) return;
  if (seen_.size() == kRememberedRequests) seen_.pop_front();
  seen_.push_back({proxy, number, sets_pause});
  RunClientRequest(
      *request, parts_.clients, parts_.info.pause, parts_.clock,
      [this, proxy, number](const ClientAnswer& answer) { Answer(proxy, number, answer); });
}

void ClientExchange::Answer(uint64_t proxy, uint64_t number, const ClientAnswer& answer) {
  std::vector<std::string> bodies(1);
  for (const auto& [id, text] : answer.lines) {
    if (bodies.back().size() >= kAnswerPartBytes) bodies.emplace_back();
    AppendVarint(bodies.back(), id);
    AppendLengthPrefixed(bodies.back(), text);
  }
  for (size_t part = 0; part < bodies.size(); ++part) {
    std::string payload;
    AppendLittle(payload, parts_.proxy);
    AppendVarint(payload, number);
    AppendVarint(payload, part);
    AppendVarint(payload, bodies.size());
    AppendVarint(payload, part == 0 ? answer.count : 0);
    Publish(AnswersSignal(proxy), payload + bodies[part], /*number=*/0);
  }
}

}  // namespace kdb::proxy

#include "pkg/proxy/client_request.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/proxy/commands/local_command.h"

namespace kdb::proxy {
namespace {

// In the order of their encoding.
constexpr std::optional<std::string> ClientFilter::*kFilterTexts[] = {
    &ClientFilter::address, &ClientFilter::local_address, &ClientFilter::type, &ClientFilter::user};

ClientAnswer DescribeMatching(const ClientFilter& filter, const std::vector<ClientInfo>& clients,
                              Clock::Duration now) {
  ClientAnswer answer;
  for (const ClientInfo& client : clients) {
    if (filter.Matches(client, now))
      answer.lines.push_back({client.id, DescribeClient(client, now)});
  }
  answer.count = answer.lines.size();
  return answer;
}

bool Pauses(ClientRequest::Verb verb) {
  return verb == ClientRequest::Verb::kPauseWrites || verb == ClientRequest::Verb::kPauseAll;
}

}  // namespace

bool ClientFilter::Matches(const ClientInfo& client, Clock::Duration now) const {
  const std::string_view own_type = client.subscribed() ? "pubsub" : "normal";
  const auto age = std::chrono::duration_cast<std::chrono::seconds>(now - client.since);
  return (ids.empty() || std::ranges::binary_search(ids, client.id)) && client.id != except_id &&
         (!address || *address == client.address) &&
         (!local_address || *local_address == client.local_address) &&
         (!type || *type == own_type) && (!user || *user == client.login.name()) &&
         age.count() >= min_age_seconds;
}

void ClientAnswer::Add(ClientAnswer other) {
  count += other.count;
  const auto middle = lines.insert(lines.end(), std::make_move_iterator(other.lines.begin()),
                                   std::make_move_iterator(other.lines.end()));
  std::ranges::inplace_merge(lines, middle, {}, &Line::id);
}

std::string EncodeClientRequest(const ClientRequest& request) {
  const ClientFilter& filter = request.filter;
  std::string bytes;
  AppendLittle(bytes, static_cast<uint8_t>(request.verb));
  AppendVarint(bytes, filter.ids.size());
  for (const uint64_t id : filter.ids) AppendVarint(bytes, id);
  AppendVarint(bytes, filter.except_id);
  AppendLittle(bytes, filter.min_age_seconds);
  for (const auto member : kFilterTexts) {
    const std::optional<std::string>& text = filter.*member;
    AppendLittle(bytes, static_cast<uint8_t>(text.has_value()));
    if (text) AppendLengthPrefixed(bytes, *text);
  }
  if (Pauses(request.verb)) AppendLittle(bytes, static_cast<int64_t>(request.pause.count()));
  return bytes;
}

// Further bytes may be a filter that this release lacks. Without it, KILL would close too much.
std::optional<ClientRequest> DecodeClientRequest(std::string_view bytes) {
  using Verb = ClientRequest::Verb;
  ByteReader in(bytes);
  ClientRequest request{static_cast<Verb>(in.Little<uint8_t>()), {}};
  ClientFilter& filter = request.filter;
  for (uint64_t ids = in.Varint(); ids > 0 && in.ok(); --ids) filter.ids.push_back(in.Varint());
  filter.except_id = in.Varint();
  filter.min_age_seconds = in.Little<int64_t>();
  for (const auto member : kFilterTexts) {
    if (in.Little<uint8_t>() != 0) filter.*member = in.LengthPrefixed();
  }
  if (Pauses(request.verb)) request.pause = std::chrono::milliseconds(in.Little<int64_t>());
  if (!in.done() || request.verb < Verb::kList || request.verb > Verb::kUnpause) return {};
  const bool unblocks = request.verb == Verb::kUnblock || request.verb == Verb::kUnblockWithError;
  if (unblocks && filter.ids.size() != 1) return {};
  if (request.pause.count() < 0 || request.pause > kLongestPause) return {};
  if (!std::ranges::is_sorted(filter.ids)) return {};
  return request;
}

void RunClientRequest(const ClientRequest& request, ClientDirectory& clients, ClientPause& pause,
                      const Clock& clock, ClientAnswerDone done) {
  const ClientFilter& filter = request.filter;
  switch (request.verb) {
    case ClientRequest::Verb::kList:
      return clients.List(
          [filter, &clock, done = std::move(done)](const std::vector<ClientInfo>& all) mutable {
            done(DescribeMatching(filter, all, clock.Monotonic()));
          });
    case ClientRequest::Verb::kKill:
      return clients.Kill([filter, now = clock.Monotonic()](
                              const ClientInfo& client) { return filter.Matches(client, now); },
                          [done = std::move(done)](size_t killed) mutable { done({killed}); });
    case ClientRequest::Verb::kUnblock:
    case ClientRequest::Verb::kUnblockWithError:
      return clients.Unblock(
          filter.ids.front(), request.verb == ClientRequest::Verb::kUnblockWithError,
          [done = std::move(done)](bool was_blocked) mutable { done({was_blocked ? 1U : 0U}); });
    case ClientRequest::Verb::kPauseWrites:
      pause.Extend(PauseScope::kWrites, clock.Monotonic() + request.pause);
      return done({});
    case ClientRequest::Verb::kPauseAll:
      pause.Extend(PauseScope::kAll, clock.Monotonic() + request.pause);
      return done({});
    case ClientRequest::Verb::kUnpause:
      pause.End();
      return done({});
  }
}

}  // namespace kdb::proxy

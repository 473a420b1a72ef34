#include "pkg/testing/sim/gray/crowd.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/routing/line/lines.h"

namespace kdb::sim {

std::string KeyAtGroup(const routing::Router& router, uint64_t gid, std::string_view stem) {
  for (uint32_t i = 0;; ++i) {
    KDB_CHECK(i < shard::kSlots, "the proxy knows no slot of group {}", gid);
    std::string key = fmt::format("{}{}", stem, i);
    if (router.OwnerOf(shard::SlotOf(key)) == gid) return key;
  }
}

// Makes the calls of proxy::Connection, which also stays in line after its client has hung up.
class Crowd::Attempt final : public routing::LineClient {
 public:
  Attempt(Crowd& crowd, Request& request)
      : crowd_(crowd), request_(request), number_(request.attempts++) {}

  void Send() {
    const redis::Command& incr = *redis::FindByFullName("incr");
    const std::vector<std::string_view> args{"incr", crowd_.key_};
    routing::Router& router = crowd_.proxy_.router();
    const routing::NextCommand next{.command = &incr, .args = args, .bytes = crowd_.key_.size()};
    if (!router.lines().Admit(*this, next)) return;
    router.Submit(incr, args, resp::Version::kResp2, handle_,
                  [this](const std::string& reply) { OnReply(reply); });
  }

  void GiveUp() {
    if (std::exchange(ended_, true)) return;
    NoteHangUp();
    crowd_.Try(request_);
  }

 private:
  void OnTurn() override { Send(); }
  void OnRefused(routing::Reply) override { GiveUpSoon(); }
  // The router's callbacks must not call the router.
  void GiveUpSoon() {
    crowd_.proxy_.executor().Post([this] { GiveUp(); });
  }

  void OnReply(const std::string& bytes) {
    const resp::Reply reply = resp::ReadReply(bytes).value();
    if (reply.type != resp::Reply::Type::kInteger) return GiveUpSoon();
    crowd_.NoteCount(request_, number_, reply.integer);
    if (!std::exchange(ended_, true)) ++crowd_.tally_.served;
  }

  Crowd& crowd_;
  Request& request_;
  const int number_;
  routing::ClientHandle handle_;
  bool ended_ = false;  // the client no longer waits
};

Crowd::Crowd(World& world, SimProxy& proxy, const Habits& habits)
    : world_(world),
      proxy_(proxy),
      habits_(habits),
      key_(KeyAtGroup(proxy.router(), habits.gid, "crowd")),
      random_(world.loop.random().Next()) {
  proxy_.executor().Post([this] { Arrive(); });
}

Crowd::~Crowd() = default;

Crowd::Tally Crowd::TakeTally() {
  world_.trace.Note("gray", "{} requests a second at group {}: {} served, {} failed", habits_.rate,
                    habits_.gid, tally_.served, tally_.failed);
  return std::exchange(tally_, {});
}

void Crowd::Arrive() {
  if (stopped_) return;
  Try(requests_.emplace_back());
  const Duration longest = Duration(std::chrono::seconds(2)) / habits_.rate;
  proxy_.executor().PostAfter(Duration(random_.Uniform(longest.count())), [this] { Arrive(); });
}

void Crowd::Try(Request& request) {
  if (stopped_ || request.attempts > habits_.retries) {
    ++tally_.failed;
    return;
  }
  Attempt& attempt = *attempts_.emplace_back(std::make_unique<Attempt>(*this, request));
  proxy_.executor().PostAfter(habits_.patience, [&attempt] { attempt.GiveUp(); });
  attempt.Send();
}

void Crowd::NoteCount(Request& request, int attempt, int64_t count) {
  request.counts[attempt] = count;
  const auto count_of = [](const auto& entry) { return entry.second; };
  if (std::ranges::is_sorted(request.counts, {}, count_of)) return;
  world_.Problem("an abandoned write ran after its retry");
}

}  // namespace kdb::sim

#include "pkg/server/loans/settler.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/shortage.h"
#include "pkg/rounds/messenger.h"
#include "pkg/routing/router.h"
#include "pkg/shard/rescues.h"

namespace kdb::server {
namespace {

constexpr size_t kMaxForgottenPerOp = 1000;

// Sorts before every attempt of this home.
wire::LoanId BeforeAllOf(uint64_t home) {
  return {.home = home, .deadline_ms = std::numeric_limits<int64_t>::min()};
}

obs::Counter& SettledCounter(obs::Registry& registry, const std::string& verdict) {
  return registry.AddCounter("kdb_loans_settled_total",
                             "Locks that this leader released in place of a proxy, by verdict",
                             {{"verdict", verdict}});
}

}  // namespace

struct Settler::Channel {
  Channel(const Parts& parts, Random random)
      : router({}, parts.links, parts.executor, parts.clock, random, router_metrics),
        messenger(router, parts.executor) {}

  obs::Registry router_metrics;  // not exported: their names are those of a proxy
  routing::Router router;
  rounds::Messenger messenger;
};

Settler::Metrics::Metrics(obs::Registry& registry)
    : open(registry.AddGauge("kdb_loans_open",
                             "On the leader: cross-shard transactions that have locks here")),
      lent_slots(
          registry.AddGauge("kdb_loans_lent_slots",
                            "On the leader: slots that cross-shard transactions have locked")),
      locked_keys(
          registry.AddGauge("kdb_loans_locked_keys",
                            "On the leader: keys that cross-shard transactions have locked")),
      oldest_seconds(registry.AddGauge("kdb_loans_oldest_seconds",
                                       "On the leader: age of the oldest lock; 0 if none")),
      decisions(registry.AddGauge(
          "kdb_loans_decisions",
          "On the leader: committed cross-shard transactions that some group may still lack")),
      refused(registry.AddGauge("kdb_loans_refused_outcomes",
                                "On the leader: committed transactions that another group refuses; "
                                "the keys stay locked")),
      committed(SettledCounter(registry, "committed")),
      aborted(SettledCounter(registry, "aborted")) {}

void Settler::Metrics::Show(const kv::LoanBook& book, int64_t now_ms) const {
  int64_t oldest_ms = 0;
  for (const auto& [_, loan] : book.loans) oldest_ms = std::max(oldest_ms, now_ms - loan.since_ms);
  open.Set(static_cast<double>(book.loans.size()));
  lent_slots.Set(static_cast<double>(book.lent.count()));
  locked_keys.Set(static_cast<double>(book.locked.size()));
  oldest_seconds.Set(static_cast<double>(oldest_ms) / 1000);
  decisions.Set(static_cast<double>(book.decisions.size()));
}

Settler::Settler(Parts parts)
    : parts_(std::move(parts)),
      metrics_(parts_.metrics),
      random_(parts_.seed),
      table_(*shard::SlotTable::Build({})) {}

Settler::~Settler() {
  metrics_.Show({}, 0);
  metrics_.refused.Set(0);
}

void Settler::SetCatalog(std::shared_ptr<const shard::SlotTable> table) {
  // No op for a newly abandoned group may be sent again, and no answer of it may be used.
  if (table->catalog().abandoned_size() != table_->catalog().abandoned_size()) Reset();
  table_ = std::move(table);
  if (channel_ != nullptr) channel_->router.SetCatalog(table_);
}

void Settler::Look() {
  if (parts_.source.SettledTerm() == 0) {
    metrics_.Show({}, 0);
    return Reset();
  }
  const absl::StatusOr<kv::ShardState::SlotsView> slots = parts_.source.state().ReadSlots();
  if (!slots.ok()) return OnReadError(slots.status());
  book_ = slots->loans;
  now_ms_ = parts_.source.LogNowMs();  // it advances without entries, too
  metrics_.Show(*book_, now_ms_);
  std::erase_if(delivered_,
                [this](const auto& known) { return !book_->decisions.contains(known.first); });
  ShowRefusals();
  if (table_->group(parts_.gid) != nullptr) {
    StartPasses();
    ForgetDelivered();
  }
  if (asking_.empty() && delivering_.empty() && !forgetting_) CloseChannel();
}

void Settler::Reset() {
  CloseChannel();
  book_ = nullptr;
  asking_.clear();
  delivering_.clear();
  delivered_.clear();
  refusals_.clear();
  metrics_.refused.Set(0);
  forgetting_ = false;
}

void Settler::StartPasses() {
  std::set<uint64_t> homes;
  std::set<uint64_t> lenders;
  for (const auto& [id, loan] : book_->loans) {
    if (IsOld(loan) && !AwaitsRescue(id.home)) homes.insert(id.home);
  }
  for (const auto& [id, decision] : book_->decisions) {
    if (IsOld(decision)) lenders.insert(decision.lenders.begin(), decision.lenders.end());
  }
  for (const uint64_t home : homes) {
    if (asking_.insert(home).second) AskNext(BeforeAllOf(home));
  }
  for (const uint64_t lender : lenders) {
    if (AwaitsRescue(lender)) continue;
    if (delivering_.insert(lender).second) DeliverNext(lender, BeforeAllOf(0));
  }
}

void Settler::AskNext(const wire::LoanId& after) {
  const uint64_t home = after.home;
  for (auto next = book_->loans.upper_bound(after);
       next != book_->loans.end() && next->first.home == home; ++next) {
    if (!IsOld(next->second) || IsGivenUp(next->first, parts_.gid)) continue;
    const wire::LoanId id = next->first;
    // A group keeps its last slots until it has no decision, so a retired one has none for us.
    if (IsRetired(home)) return EndLoan(id, {});
    if (table_->group(home) == nullptr) break;  // this catalog is too old
    return channel().messenger.Send(home,
                                    {.kind = wire::LoanKind::kAsk, .id = id, .lender = parts_.gid},
                                    [this, id](const auto& answer) { OnVerdict(id, answer); });
  }
  asking_.erase(home);
}

void Settler::OnVerdict(const wire::LoanId& id, const absl::StatusOr<wire::LoanAnswer>& answer) {
  if (answer.ok() && answer->code == wire::LoanCode::kGone) return EndLoan(id, {});
  if (answer.ok() && answer->code == wire::LoanCode::kBusy) return AskNext(id);  // it may still run
  if (Succeeded(id.home, answer) && !answer->body.empty()) return EndLoan(id, answer->body);
  AskNext(id);
}

void Settler::EndLoan(const wire::LoanId& id, std::string_view outcome) {
  // A slow proxy may have returned it meanwhile. Its verdict must not be counted then.
  const auto loan = kv::ReadLoan(parts_.source.state().engine(), id);
  if (!loan.ok()) OnReadError(loan.status());
  if (!loan.ok() || !loan->has_value()) {
    return channel().messenger.Later({}, [this, id] { AskNext(id); });
  }
  obs::Counter& settled = outcome.empty() ? metrics_.aborted : metrics_.committed;
  channel().messenger.Send(parts_.gid,
                           {.kind = wire::LoanKind::kReturn, .id = id, .outcome = outcome},
                           [this, id, &settled](const auto& answer) {
                             if (Returned(id, parts_.gid, answer)) settled.Increment();
                             AskNext(id);
                           });
}

void Settler::DeliverNext(uint64_t lender, const wire::LoanId& after) {
  for (auto next = book_->decisions.upper_bound(after);
       next != book_->decisions.end() && table_->group(lender) != nullptr; ++next) {
    const wire::LoanId id = next->first;
    const kv::Decision& decision = next->second;
    if (!IsOld(decision) || !std::ranges::binary_search(decision.lenders, lender)) continue;
    if (!Awaits(id, lender) || IsGivenUp(id, lender)) continue;
    const auto outcome = kv::ReadOutcome(parts_.source.state().engine(), id, lender);
    if (!outcome.ok()) {
      OnReadError(outcome.status());
      break;
    }
    if (!outcome->has_value()) continue;  // it is forgotten since the last look
    // Every replica has computed the checksum itself, so the next leader has a whole copy.
    if (!wire::DecodeLoanMessage<wire::Outcome>(**outcome).ok()) {
      OnReadError(DamageError("the stored outcome of a cross-shard transaction is damaged"));
      break;
    }
    return channel().messenger.Send(
        lender, {.kind = wire::LoanKind::kReturn, .id = id, .outcome = **outcome},
        [this, id, lender](const auto& answer) {
          if (Returned(id, lender, answer)) delivered_[id].insert(lender);
          DeliverNext(lender, id);
        });
  }
  delivering_.erase(lender);
}

bool Settler::Returned(const wire::LoanId& id, uint64_t lender,
                       const absl::StatusOr<wire::LoanAnswer>& answer) {
  const bool refused = answer.ok() && answer->code == wire::LoanCode::kMalformed;
  if (refused && ++refusals_[{id, lender}] == kMostRefusals) {
    parts_.logger->error(
        "group {} refuses the changes of a cross-shard transaction that group {} has committed: "
        "the changes are damaged, or do not match the lock. The keys stay locked, and only a "
        "new leader tries again; see docs/alerts.md#kdbloanstuck",
        lender, id.home);
  }
  return Succeeded(lender, answer);
}

bool Settler::IsGivenUp(const wire::LoanId& id, uint64_t lender) const {
  const auto known = refusals_.find({id, lender});
  return known != refusals_.end() && known->second >= kMostRefusals;
}

void Settler::ShowRefusals() {
  std::erase_if(refusals_, [this](const auto& known) {
    return !book_->loans.contains(known.first.first) &&
           !book_->decisions.contains(known.first.first);
  });
  const auto given_up = std::ranges::count_if(
      refusals_, [](const auto& known) { return known.second >= kMostRefusals; });
  metrics_.refused.Set(static_cast<double>(given_up));
}

// A lent slot is never handed over, so a retired lender has no loan left.
bool Settler::Awaits(const wire::LoanId& id, uint64_t lender) const {
  const auto known = delivered_.find(id);
  return !IsRetired(lender) && (known == delivered_.end() || !known->second.contains(lender));
}

void Settler::ForgetDelivered() {
  if (forgetting_) return;
  wire::LoanOp forget{.kind = wire::LoanKind::kForget};
  for (const auto& entry : book_->decisions) {
    if (forget.settled.size() == kMaxForgottenPerOp) break;
    const auto awaits = [&](uint64_t lender) { return Awaits(entry.first, lender); };
    const bool delivered =
        std::ranges::none_of(entry.second.lenders, awaits) || KDB_MUTANT(forget_before_returns);
    if (IsOld(entry.second) && delivered) forget.settled.push_back(entry.first);
  }
  if (forget.settled.empty()) return;
  forgetting_ = true;
  channel().messenger.Send(parts_.gid, forget, [this](const auto& answer) {
    forgetting_ = false;
    Succeeded(parts_.gid, answer);
  });
}

bool Settler::IsRetired(uint64_t gid) const {
  return std::ranges::binary_search(table_->catalog().retired(), gid);
}

bool Settler::AwaitsRescue(uint64_t gid) const {
  return shard::IsAbandoned(table_->catalog(), gid) && !IsRetired(gid);
}

// Every look tries again, so only the first failure is a warning.
bool Settler::Succeeded(uint64_t gid, const absl::StatusOr<wire::LoanAnswer>& answer) {
  if (answer.ok() && answer->code == wire::LoanCode::kDone) return true;
  const std::string why = answer.ok()
                              ? fmt::format("refused with code {}", static_cast<int>(answer->code))
                              : std::string(absl::StripAsciiWhitespace(answer.status().message()));
  parts_.logger->log(std::exchange(warned_, true) ? spdlog::level::debug : spdlog::level::warn,
                     "an unfinished cross-shard transaction waits for group {}: {}", gid, why);
  return false;
}

void Settler::OnReadError(const absl::Status& error) {
  if (!IsShortage(error)) parts_.source.OnUnreadable(error);  // else the next look tries again
}

Settler::Channel& Settler::channel() {
  if (channel_ == nullptr) {
    channel_ = std::make_unique<Channel>(parts_, Random(random_.Next()));
    channel_->router.SetCatalog(table_);
  }
  return *channel_;
}

// Meta retires only groups without sessions. A session that does not hear of this expires.
void Settler::CloseChannel() {
  if (channel_ != nullptr) channel_->router.CloseSessions();
  channel_.reset();
  warned_ = false;
}

}  // namespace kdb::server

#include "pkg/rounds/random/cluster_test.h"

#include <algorithm>
#include <string>
#include <utility>

namespace kdb::rounds::random_test {
namespace {

constexpr uint64_t kLeaver = 2;
constexpr uint64_t kLongestFreezeMs = 20;
constexpr int kMovePatienceMs = 20;
constexpr int64_t kSettleAfterMs = 500;

std::string RunLoanOp(Group& group, const wire::LoanOp& op) {
  return group.Run({wire::kLoanCommand, wire::EncodeLoanMessage(op)});
}

}  // namespace

Cluster::Cluster(testing::SimLoop& loop, const Clock& clock, const ClusterShape& shape,
                 const Group::Observer& observer)
    : loop_(loop), clock_(clock), late_catalogs_(shape.late_catalogs) {
  for (uint64_t gid = 1; gid <= shape.levels.size(); ++gid) {
    groups_.emplace_back(gid, shape.levels[gid - 1], shape.rules, clock, observer);
    kv::OwnSlots own{.slots = {}, .epoch = epoch_, .assignment = 1};
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (1 + slot * shape.owners / shard::kSlots != gid) continue;
      owners_[slot] = {.gid = gid, .epoch = epoch_};
      own.slots.push_back(slot);
    }
    if (!own.slots.empty()) group(gid).Apply(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots(own));
  }
}

void Cluster::Subscribe(Subscriber subscriber) {
  subscribers_.emplace_back(std::move(subscriber))(Table());
}

std::chrono::milliseconds Cluster::UpTo(uint64_t ms) {
  return std::chrono::milliseconds(loop_.random().Uniform(ms));
}

void Cluster::MoveAnywhere(shard::Slot slot) {
  Group& to = AnyGroup();
  if (to.gid() == owners_[slot].gid || (leaving_ && to.gid() == kLeaver)) return;
  if (!moving_.contains(slot)) StartMove({slot}, to, /*cancelled=*/loop_.random().OneIn(3));
}

void Cluster::StartMove(std::vector<shard::Slot> slots, Group& to, bool cancelled) {
  Move move{group(owners_[slots.front()].gid), to, ++epoch_, std::move(slots)};
  if (!move.Freeze()) return move.Cancel();
  moving_.insert(move.slots.begin(), move.slots.end());
  loop_.After(UpTo(kLongestFreezeMs),
              [=, this] { FinishMove(move, cancelled ? 0 : kMovePatienceMs); });
}

void Cluster::FinishMove(const Move& move, int patience) {
  if (patience == 0) {
    move.Cancel();
    return EndMove(move);
  }
  if (move.AwaitsRound()) {
    return loop_.After(std::chrono::milliseconds(1), [=, this] { FinishMove(move, patience - 1); });
  }
  move.HandOver();
  ++moved_;
  for (const shard::Slot slot : move.slots)
    owners_[slot] = {.gid = move.to.gid(), .epoch = move.id};
  loop_.After(UpTo(3), [this, move] {
    move.Own();
    EndMove(move);
    loop_.After(UpTo(100), [move] { move.Purge(); });
  });
}

void Cluster::EndMove(const Move& move) {
  for (const shard::Slot slot : move.slots) moving_.erase(slot);
  if (!late_catalogs_ || loop_.random().OneIn(3)) Publish();
}

void Cluster::ScaleIn() {
  const bool fits =
      group(kLeaver).state().stats().apply_level <= group(1).state().stats().apply_level;
  if (fits && !std::exchange(leaving_, true)) Drain(/*patience=*/20);
}

void Cluster::Drain(int patience) {
  std::vector<shard::Slot> slots;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (owners_[slot].gid == kLeaver && !moving_.contains(slot)) slots.push_back(slot);
  }
  if (!slots.empty()) {
    StartMove(std::move(slots), group(1), /*cancelled=*/false);
  } else if (moving_.empty()) {
    retired_ = group(kLeaver).ProxySessions().empty() || --patience == 0;
    Publish();
  }
  loop_.After(std::chrono::milliseconds(retired_ ? 10 : 60),
              [this, patience] { retired_ ? group(kLeaver).ShutDown() : Drain(patience); });
}

void Cluster::KeepSettling() {
  const int64_t old_ms = clock_.WallMillis() - kSettleAfterMs;
  for (Group& each : groups_) {
    const kv::ShardState::LoansView book = each.state().ReadSlots().value().loans;
    for (const auto& [id, loan] : book->loans) {
      if (loan.since_ms < old_ms) Settle(id, each);
    }
    for (const auto& [id, decision] : book->decisions) {
      if (decision.since_ms >= old_ms) continue;
      for (const uint64_t lender : decision.lenders) Settle(id, group(lender));
      wire::LoanOp forget{.kind = wire::LoanKind::kForget};
      forget.settled.push_back(id);
      RunLoanOp(each, forget);
    }
  }
  loop_.After(std::chrono::milliseconds(100), [this] { KeepSettling(); });
}

void Cluster::Settle(const wire::LoanId& id, Group& lender) {
  const std::string bytes =
      RunLoanOp(group(id.home), {.kind = wire::LoanKind::kAsk, .id = id, .lender = lender.gid()});
  const wire::LoanAnswer verdict = wire::DecodeLoanMessage<wire::LoanAnswer>(bytes).value();
  if (verdict.code == wire::LoanCode::kBusy) return;  // it may still run
  RunLoanOp(lender, {.kind = wire::LoanKind::kReturn, .id = id, .outcome = verdict.body});
}

bool Cluster::HasOpenRounds() {
  return std::ranges::any_of(groups_, [](Group& each) {
    const kv::ShardState::LoansView book = each.state().ReadSlots().value().loans;
    return !book->loans.empty() || !book->decisions.empty();
  });
}

void Cluster::PublishSoon() {
  if (std::exchange(publishing_, true)) return;
  loop_.After(std::chrono::milliseconds(100), [this] {
    publishing_ = false;
    Publish();
  });
}

void Cluster::Publish() {
  const auto table = Table();
  for (const Subscriber& subscriber : subscribers_) {
    loop_.After(UpTo(late_catalogs_ ? 200 : 5), [subscriber, table] { subscriber(table); });
  }
}

std::shared_ptr<const shard::SlotTable> Cluster::Table() {
  catalog::Catalog catalog;
  catalog.set_version(++version_);
  for (const Group& each : groups_) {
    if (retired_ && each.gid() == kLeaver) {
      catalog.add_retired(kLeaver);
      continue;
    }
    catalog::Group& listed = *catalog.add_groups();
    listed.set_gid(each.gid());
    for (const std::string& address : each.Members()) {
      catalog::Member& member = *listed.add_members();
      member.set_id(static_cast<uint64_t>(listed.members_size()));
      member.set_address(address);
    }
    listed.set_leader(1);
  }
  for (const catalog::SlotRange& range : shard::ToRanges(owners_)) *catalog.add_slots() = range;
  return shard::SlotTable::Build(std::move(catalog)).value();
}

}  // namespace kdb::rounds::random_test

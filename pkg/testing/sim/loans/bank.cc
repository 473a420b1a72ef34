#include "pkg/testing/sim/loans/bank.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"

namespace kdb::sim {
namespace {

constexpr int kTellersPerProxy = 2;
constexpr std::chrono::seconds kBankLimit{30};
constexpr std::chrono::milliseconds kBankLookEvery{200};
constexpr std::chrono::seconds kCalmBankTime{2};
constexpr uint64_t kCalmTransfers = 20;

// With tiny batches and entries of 10 ms or more, the clients ask for more than a group can do.
bool IsOverloaded(const Scenario& scenario) {
  return (scenario.own_settings || IsSlowCluster(scenario)) && scenario.has_tiny_batches();
}

}  // namespace

Bank::Bank(World& world, Cluster& cluster)
    : world_(world), cluster_(cluster), stock_(world.scenario) {
  if (!world.scenario.has_bank()) return;
  for (const auto& proxy : cluster.proxies()) {
    clients_.push_back(std::make_unique<Porter>(world, *proxy, stock_));
    clients_.push_back(std::make_unique<Timekeeper>(world, *proxy, times_));
    for (int i = 0; i < kTellersPerProxy; ++i) {
      clients_.push_back(std::make_unique<Teller>(
          world, *proxy, fmt::format("{}tell{}", proxy->name(), i), accounts_));
    }
  }
}

void Bank::Start() {
  for (const auto& client : clients_) client->Start();
}

void Bank::Stop() {
  for (const auto& client : clients_) client->Stop();
}

bool Bank::idle() const { return std::ranges::all_of(clients_, &BankClient::idle); }

bool Bank::IsSettled() const {
  return std::all_of(cluster_.groups().begin() + 1, cluster_.groups().end(), [this](auto& group) {
    if (world_.IsRetired(group->gid())) return true;
    const SimServer* leader = group->leader();
    if (leader == nullptr) return false;
    const auto book = leader->kv()->replica().state().ReadSlots().value().loans;
    return book->loans.empty() && book->decisions.empty();
  });
}

bool Bank::AwaitSettled() {
  if (!world_.scenario.rounds) return true;
  const testing::SimLoop::Duration end = world_.loop.Now() + kBankLimit;
  for (; !IsSettled(); world_.loop.RunFor(kBankLookEvery)) {
    if (world_.loop.Now() < end) continue;
    world_.Problem("a loan or a decision is left after all was healed");
    return false;
  }
  return true;
}

bool Bank::Finish() {
  if (!world_.scenario.has_bank()) return AwaitSettled();
  world_.loop.RunUntil([this] { return idle(); }, kBankLimit);
  if (!AwaitSettled()) return false;
  for (const auto& client : clients_) {
    if (!IsOverloaded(world_.scenario)) client->ExpectCalm();
  }
  const uint64_t goal = accounts_.transfers + kCalmTransfers;
  Start();
  world_.loop.RunFor(kCalmBankTime);
  const bool served = world_.loop.RunUntil(
      [&] { return accounts_.transfers >= goal && stock_.filled; }, kBankLimit);
  Stop();
  if (!served || !world_.loop.RunUntil([this] { return idle(); }, kBankLimit)) {
    world_.Problem("without faults, the bank's clients get too few answers");
    return false;
  }
  if (!AwaitSettled()) return false;
  absl::StatusOr<Words> values =
      Audit([this](const Words& args) { return ReadFromCluster(args); }, /*may_be_empty=*/false);
  if (values.ok()) {
    last_values_ = *std::move(values);
  } else {
    world_.Problem(std::string(values.status().message()));
  }
  return world_.problems.empty();
}

absl::StatusOr<std::string> Bank::ReadFromCluster(const Words& args) {
  SimProxy& proxy = *cluster_.proxies().front();
  routing::ClientHandle order;
  std::optional<std::string> reply;
  proxy.executor().Post([&] {
    proxy.router().Submit(*redis::FindCommand(args[0]), {args.begin(), args.end()},
                          resp::Version::kResp2, order,
                          [&reply](std::string bytes) { reply = std::move(bytes); });
  });
  world_.loop.RunUntil([&] { return reply.has_value(); }, kBankLimit);
  KDB_CHECK(reply.has_value(), "a read of the bank has no answer long after its deadline");
  return std::move(reply).value_or("");
}

absl::StatusOr<Words> Bank::Audit(
    const std::function<absl::StatusOr<std::string>(const Words&)>& read, bool may_be_empty) const {
  std::deque<std::string> replies;  // the decoded ones point into these
  for (const Shelf& shelf : stock_.shelves) {
    std::vector<resp::Reply> listings;
    for (const std::string& key : shelf.keys) {
      KDB_ASSIGN_OR_RETURN(replies.emplace_back(), read(shelf.ListingOf(key)));
      listings.push_back(resp::ReadReply(replies.back()).value());
    }
    const std::string violation = stock_.Check(listings, may_be_empty);
    if (!violation.empty()) return absl::DataLossError(violation);
  }
  Words values;
  int64_t sum = 0;
  for (const std::string& key : accounts_.keys) {
    KDB_ASSIGN_OR_RETURN(const std::string bytes, read({"get", key}));
    if (bytes.starts_with('-'))
      return absl::UnavailableError("an account cannot be read: " + bytes);
    sum += AccountHistory::BalanceOf(values.emplace_back(resp::ReadReply(bytes).value().text));
  }
  if (sum != 0) return absl::DataLossError(fmt::format("there are accounts with the sum {}", sum));
  return values;
}

absl::Status Bank::JudgeRestore(RestoredCluster& restored, const Call& mark, bool exact) {
  if (!world_.scenario.has_bank()) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const Words values,
                       Audit([&restored](const Words& args) { return restored.Read(args); },
                             /*may_be_empty=*/true));
  std::vector<AccountHistory::Sight> sights;
  for (size_t i = 0; i < values.size(); ++i) {
    sights.push_back({i, values[i].size(), values[i]});
    if (exact && i + 1 < values.size()) continue;
    const size_t read = accounts_.history.Begin(/*connection=*/0, /*entries=*/0, mark.call);
    world_.trace.Note(mark.client, "transaction {}", read);
    accounts_.history.Done(read, std::exchange(sights, {}), mark.ret);
  }
  return absl::OkStatus();
}

void Bank::CheckHistory() {
  if (last_values_.empty()) return;
  std::string violation = accounts_.history.Check(last_values_);
  if (!violation.empty()) world_.Problem(std::move(violation));
}

}  // namespace kdb::sim

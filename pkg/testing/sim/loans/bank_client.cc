#include "pkg/testing/sim/loans/bank_client.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/redis/table/internal_commands.h"

namespace kdb::sim {
namespace {

constexpr uint64_t kStepsPerBankConnection = 100;

}  // namespace

std::string BankKey(std::string_view stem, size_t sixth, int offset) {
  const auto slot = static_cast<int>((2 * sixth + 1) * shard::kSlots / 12) + offset;
  for (int number = 0;; ++number) {
    std::string key = fmt::format("{}{}.{}", stem, sixth, number);
    if (shard::SlotOf(key) == slot) return key;
  }
}

void BankClient::Step() {
  proxy_.executor().Post([this] {
    if (stopped()) return;
    const bool breaks =
        !calm_ && world_.scenario.Has(Fault::kProxy) && random_.OneIn(kStepsPerBankConnection);
    if (breaks || life_ != proxy_.life()) Reconnect();
    // Bursts fill the pipeline. A command that is timed must not queue behind its own connection.
    const auto depth = static_cast<size_t>(calm_ ? 1 : world_.scenario.pipeline);
    while (under_way_ < depth && random_.OneIn(2)) Act();
  });
}

void BankClient::Reconnect() {
  if (life_ == proxy_.life()) proxy_.router().Forget(order_);
  order_ = routing::ClientHandle();
  life_ = proxy_.life();
  connection_ = random_.Next() | 1;
  under_way_ = 0;
}

void BankClient::Command(const Words& args, Then then) {
  const redis::Command& row =
      args[0] == redis::kKdbWatch.name ? redis::kKdbWatch : *redis::FindCommand(args[0]);
  proxy_.router().Submit(row, {args.begin(), args.end()}, resp::Version::kResp2, order_,
                         Await(fmt::format("{:.20}", fmt::join(args, " ")), std::move(then)));
}

void BankClient::Transaction(const std::vector<Words>& commands,
                             std::vector<routing::WatchedKey> watches, Then then) {
  std::string shown = watches.empty() ? "multi" : "watched multi";
  std::vector<routing::QueuedCommand> queue;
  for (const Words& args : commands) {
    shown += fmt::format(", {:.20}", fmt::join(args, " "));
    const bool is_condition = args[0] == redis::kKdbIf.name;
    queue.push_back({is_condition ? &redis::kKdbIf : redis::FindCommand(args[0]), {}});
    for (const std::string& arg : args) queue.back().args.Add(arg);
  }
  proxy_.router().SubmitTransaction(std::move(queue), std::move(watches), resp::Version::kResp2,
                                    order_, Await(std::move(shown), std::move(then)));
}

// `then` runs in a task of its own, because it may submit more.
routing::ReplyDone BankClient::Await(std::string shown, Then then) {
  ++under_way_;
  const uint64_t call = ++calls_;
  world_.trace.Note(name_, "b{} {}", call, shown);
  return [this, call, began = world_.loop.Now(), shown = std::move(shown),
          then = std::move(then)](std::string bytes) {
    world_.trace.Note(name_, "b{} -> {}", call, absl::CHexEscape(bytes.substr(0, 100)));
    if (bytes.starts_with('-') && !IsExcused(began, std::string_view(bytes).substr(1))) {
      world_.Problem(fmt::format("{}{} got {}", calm_ ? "without faults, " : "", shown, bytes));
    }
    proxy_.executor().Post([this, then, connection = connection_, bytes = std::move(bytes)] {
      if (connection != connection_) return;
      --under_way_;
      then(resp::ReadReply(bytes).value());
    });
  };
}

bool BankClient::IsExcused(Troubles::Time began, std::string_view error) const {
  return MayFailWith(began, error) ||
         (!calm_ && world_.troubles.Excuses(world_.scenario, began, error));
}

}  // namespace kdb::sim

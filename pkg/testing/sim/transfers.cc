// Client's transactions. Two keys are an account, whose sum is always 0: an absent one counts as 0.
// A transfer watches one of them, reads it, and in a transaction sets it to what is left and adds
// the rest to the other. Half of that changes the sum; so does an old value that is set because
// nobody noticed the change in between.
#include <fmt/format.h>

#include <charconv>

#include "pkg/redis/command.h"
#include "pkg/testing/sim/client.h"

namespace kdb::sim {
namespace {

constexpr uint64_t kAccounts = 2;

routing::QueuedCommand Queued(const std::vector<std::string>& args) {
  routing::QueuedCommand queued;
  queued.command = redis::FindCommand(args[0]);
  for (const std::string& arg : args) queued.args.Add(arg);
  return queued;
}

int64_t Number(const std::optional<std::string>& text) {
  int64_t number = 0;
  if (text.has_value()) std::from_chars(text->data(), text->data() + text->size(), number);
  return number;
}

}  // namespace

// Of several groups each has all slots of some hash tags, but two keys may be in different ones.
std::string Client::AccountKey(const Scenario& scenario, uint64_t account, bool first) {
  const char side = first ? 'a' : 'b';
  return scenario.shards == 1 ? fmt::format("x{}{}", account, side)
                              : fmt::format("x{{{}}}{}", account, side);
}

std::vector<std::string> Client::AccountKeys(const Scenario& scenario) {
  std::vector<std::string> keys;
  for (uint64_t i = 0; i < 2 * kAccounts; ++i)
    keys.push_back(AccountKey(scenario, i / 2, i % 2 == 0));
  return keys;
}

void Client::UseAccount() {
  const uint64_t account = random_.Uniform(kAccounts);
  if (reads_only_ || random_.OneIn(3)) return ReadAccount(account);
  Transfer(account);
}

void Client::ReadAccount(uint64_t account) {
  std::vector<std::string> args{"mget", AccountKey(account, true), AccountKey(account, false)};
  if (random_.OneIn(2)) return Send(std::move(args));
  SendTransaction(args, {{"get", args[1]}, {"get", args[2]}}, {});
}

void Client::Transfer(uint64_t account) {
  const bool first = random_.OneIn(2);
  const std::string from = AccountKey(account, first), to = AccountKey(account, !first);
  Send({"kdb.watch", from}, [this, from, to](const Call& watched) {
    const uint64_t version = static_cast<uint64_t>(Number(watched.results[0]));
    Send({"get", from}, [this, from, to, version](const Call& read) {
      TransferFrom(from, Number(read.results[0]), to, version);
    });
  });
}

void Client::TransferFrom(const std::string& from, int64_t balance, const std::string& to,
                          uint64_t version) {
  const bool all = random_.OneIn(4);
  const int64_t amount = all ? balance : 1 + static_cast<int64_t>(random_.Uniform(100));
  const std::string left = all ? "" : std::to_string(balance - amount);
  std::vector<std::vector<std::string>> commands{{"incrby", to, std::to_string(amount)}};
  commands.push_back(all ? std::vector<std::string>{"del", from}
                         : std::vector<std::string>{"set", from, left});
  SendTransaction({"exec", to, std::to_string(amount), from, left}, commands, {{from, version}});
}

void Client::SendTransaction(std::vector<std::string> call,
                             const std::vector<std::vector<std::string>>& commands,
                             std::vector<routing::WatchedKey> watches) {
  std::vector<routing::QueuedCommand> queue;
  for (const std::vector<std::string>& args : commands) queue.push_back(Queued(args));
  Post(std::move(call), {},
       [this, queue = std::move(queue), watches = std::move(watches)](
           const auto&, routing::ReplyDone done) mutable {
         proxy_.router().SubmitTransaction(std::move(queue), std::move(watches),
                                           resp::Version::kResp2, order_, std::move(done));
       });
}

void Client::UseAllAccounts(bool write) {
  for (uint64_t i = 0; i < kAccounts; ++i) write ? Transfer(i) : ReadAccount(i);
}

}  // namespace kdb::sim

#include "pkg/testing/sim/loans/teller.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/redis/table/internal_commands.h"

namespace kdb::sim {
namespace {

using Sight = AccountHistory::Sight;

constexpr std::chrono::nanoseconds kCalmLatency = std::chrono::seconds(1);
// If a group serves this long after a reply, its engine has the entry. TroubleWatch allows 100 ms
// for the entries that it already waits for, and as much for the next ones.
constexpr std::chrono::milliseconds kEngineLag{250};
constexpr uint64_t kActsPerFamiliarScript = 50;
constexpr uint32_t kCallsInItsSlot = 100;

// The first script declares both keys. The second hides errors, which must not hide a missed key.
constexpr char kDeclaredTransfer[] =
    "return {redis.call('append', KEYS[1], ARGV[1]), redis.call('append', KEYS[2], ARGV[2])}";
constexpr char kUndeclaredTransfer[] =
    "return {redis.call('append', KEYS[1], ARGV[2]), redis.pcall('append', ARGV[1], ARGV[3])}";
// The source's length chooses the target among the arguments from the third on.
constexpr char kComputedTransfer[] =
    "local n = redis.call('append', KEYS[1], ARGV[1]) local i = n / #ARGV[1] % (#ARGV - 2) "
    "return {n, redis.call('append', ARGV[3 + i], ARGV[2]), i}";
constexpr char kReadAccounts[] =
    "local all = {} for i, key in ipairs(ARGV) do all[i] = redis.call('get', key) end return all";

Sight BeforeAppend(size_t account, const resp::Reply& length) {
  return {account, static_cast<size_t>(length.integer) - AccountHistory::kEntryBytes};
}

Sight WholeAccount(size_t account, const resp::Reply& value) {
  return {account, value.text.size(), std::string(value.text)};
}

std::string Debit(size_t transaction) { return AccountHistory::Entry('-', transaction); }
std::string Credit(size_t transaction) { return AccountHistory::Entry('+', transaction); }

}  // namespace

Accounts::Accounts() {
  for (size_t i = 0; i < kCount; ++i) {
    keys.push_back(BankKey("account", i));
    vacant_keys.push_back(BankKey("vacant", i));
  }
}

void Teller::Act() {
  const size_t from = random_.Uniform(Accounts::kCount);
  const size_t distance = 1 + random_.Uniform(Accounts::kCount - 1);
  const size_t to = (from + distance) % Accounts::kCount;
  if (!calm() && !world_.scenario.has_tiny_batches() && random_.OneIn(kActsPerFamiliarScript)) {
    return TransferByFamiliarScript(from, to);
  }
  const uint64_t kind = random_.Uniform(16);
  if (kind < 3) return Append(from);
  if (kind < 7) return Get(from);
  if (kind < 8) return ReadAll();
  if (kind < 11) return TransferByMulti(from, to);
  if (kind < 13) return TransferByScript(from, to);
  if (kind < 14) return TransferToComputedKey(from);
  const size_t third = (from + 1 + distance % (Accounts::kCount - 1)) % Accounts::kCount;
  if (kind == 14 && world_.scenario.conditions) {
    return ReadForConditions(from, to, third);
  }
  Watch(from, to, third);
}

void Teller::Append(size_t account) {
  const size_t id = Begin(1);
  Command(
      {"append", Key(account), AccountHistory::Entry('=', id)},
      Record(id, [account](const auto& reply) { return Sights{BeforeAppend(account, reply)}; }));
}

void Teller::Get(size_t account) {
  Command({"strlen", Key(account)}, Record(Begin(0), [account](const resp::Reply& reply) {
            return Sights{{account, static_cast<size_t>(reply.integer)}};
          }));
}

void Teller::ReadAll() {
  const bool by_script = random_.OneIn(3);
  const Then then = Record(Begin(0), [this](const resp::Reply& reply) {
    Sights sights;
    int64_t sum = 0;
    for (size_t i = 0; i < Accounts::kCount; ++i) {
      sights.push_back(WholeAccount(i, reply.elements.at(i)));
      sum += AccountHistory::BalanceOf(reply.elements[i].text);
    }
    if (sum != 0) world_.Problem(fmt::format("{} saw accounts with the sum {}", name_, sum));
    return sights;
  });
  if (by_script) {
    Words args{random_.OneIn(2) ? "eval" : "eval_ro", kReadAccounts, "1", Key(0)};
    args.insert(args.end(), accounts_.keys.begin(), accounts_.keys.end());
    return Command(args, then);
  }
  std::vector<Words> commands;
  for (const std::string& key : accounts_.keys) commands.push_back({"get", key});
  Transaction(commands, {}, then);
}

void Teller::TransferByMulti(size_t from, size_t to) {
  const size_t id = Begin(2);
  Transaction({{"append", Key(from), Debit(id)}, {"append", Key(to), Credit(id)}}, {},
              RecordTransfer(id, from, to));
}

void Teller::TransferByScript(size_t from, size_t to) {
  const bool declares = random_.OneIn(2);
  const size_t id = Begin(2);
  Command({"eval", declares ? kDeclaredTransfer : kUndeclaredTransfer, declares ? "2" : "1",
           Key(from), Key(to), Debit(id), Credit(id)},
          RecordTransfer(id, from, to));
}

void Teller::TransferToComputedKey(size_t from) {
  const size_t id = Begin(2);
  Words args{"eval", kComputedTransfer, "1", Key(from), Debit(id), Credit(id)};
  for (size_t i = 1; i < Accounts::kCount; ++i) args.push_back(Key((from + i) % Accounts::kCount));
  Command(args, Record(id, [this, from](const resp::Reply& reply) {
            ++accounts_.transfers;
            const size_t to = from + 1 + static_cast<size_t>(reply.elements.at(2).integer);
            return Sights{BeforeAppend(from, reply.elements[0]),
                          BeforeAppend(to % Accounts::kCount, reply.elements[1])};
          }));
}

void Teller::TransferByFamiliarScript(size_t from, size_t to) {
  const std::string script =
      fmt::format("if #ARGV == 0 then return {} end {}", random_.Next(), kUndeclaredTransfer);
  const Words stay{"eval", script, "1", Key(from)};
  for (uint32_t i = 1; i < kCallsInItsSlot; ++i) {
    Command(stay, [](const resp::Reply& /*reply*/) {});
  }
  Command(stay, [=, this](const resp::Reply& /*reply*/) {
    if (stopped()) return;
    const size_t id = Begin(2);
    Command({"eval", script, "1", Key(from), Key(to), Debit(id), Credit(id)},
            RecordTransfer(id, from, to));
    random_.OneIn(2) ? Append(to) : Act();
  });
}

// WATCH is cut by group. The two values count as seen at the moment of the transaction.
// Only a third of the transfers watch a vacant key, because that key can excuse a false abort.
void Teller::Watch(size_t from, size_t to, size_t third) {
  Words question{std::string(redis::kKdbWatch.name), Key(from), Key(third)};
  if (to % 3 == 0) question.push_back(accounts_.vacant_keys[from]);
  const int64_t call = Now();
  Command(question, [=, this](const resp::Reply& versions) {
    if (IsError(versions)) return;
    std::vector<routing::WatchedKey> watches;
    for (size_t i = 1; i < question.size(); ++i) {
      watches.push_back({question[i], static_cast<uint64_t>(versions.elements.at(i - 1).integer)});
    }
    Command({"mget", Key(from), Key(third)}, [=, this](const resp::Reply& values) {
      if (IsError(values)) return;
      TransferIfUnchanged(
          {WholeAccount(from, values.elements.at(0)), WholeAccount(third, values.elements.at(1))},
          to, watches, call);
    });
  });
}

// It overwrites the source. So a change that WATCH misses loses an entry. "A watched key that does
// not exist can also abort the transaction when another key of its slot is deleted." That needs one
// more event, such as a lock, and a bank has those all the time.
void Teller::TransferIfUnchanged(const Sights& seen, size_t to,
                                 std::vector<routing::WatchedKey> watches, int64_t watch_call) {
  const size_t id = Begin(2);
  auto sights_of = [this, seen, to](const resp::Reply& reply) {
    ++accounts_.transfers;
    return Sights{seen[0], seen[1], BeforeAppend(to, reply.elements.at(1))};
  };
  // The version of an absent key is 2 x its group's rev + 1.
  const auto lost_neighbor = [&slots = world_.slots, watches] {
    return std::ranges::any_of(watches, [&slots](const routing::WatchedKey& watch) {
      return watch.version % 2 == 1 &&
             slots.NewestDeletion(shard::SlotOf(watch.key)) > watch.version / 2;
    });
  };
  const Then record = Record(id, sights_of, [=, this] {
    accounts_.history.Aborted(id, {seen[0].account, seen[1].account}, watch_call, Now(),
                              lost_neighbor);
    AwaitEarlierDeletions(id, world_.loop.Now());
  });
  Transaction({{"set", Key(seen[0].account), seen[0].text.value_or("") + Debit(id)},
               {"append", Key(to), Credit(id)}},
              std::move(watches), record);
}

void Teller::ReadForConditions(size_t from, size_t to, size_t third) {
  const int64_t call = Now();
  Command({"mget", Key(from), Key(third)}, [=, this](const resp::Reply& values) {
    if (IsError(values)) return;
    TransferIfEqual(
        {WholeAccount(from, values.elements.at(0)), WholeAccount(third, values.elements.at(1))}, to,
        call);
  });
}

// It overwrites the source, so an ignored condition loses an entry. Accounts only grow, so the
// conditions fail only after a write.
void Teller::TransferIfEqual(const Sights& seen, size_t to, int64_t read_call) {
  const std::string check(redis::kKdbIf.name);
  std::vector<Words> commands;
  for (const Sight& sight : seen) {
    const std::string& key = Key(sight.account);
    commands.push_back(sight.bytes == 0 ? Words{check, key, "NX"}
                                        : Words{check, key, "IFEQ", sight.text.value_or("")});
  }
  if (seen[1].bytes > 0) commands.push_back({check, Key(seen[1].account), "XX"});
  commands.push_back({check, accounts_.vacant_keys[random_.Uniform(Accounts::kCount)], "IFNE", ""});
  const size_t id = Begin(2);
  commands.push_back({"set", Key(seen[0].account), seen[0].text.value_or("") + Debit(id)});
  commands.push_back({"append", Key(to), Credit(id)});
  auto sights_of = [this, seen, to](const resp::Reply& reply) {
    ++accounts_.transfers;
    return Sights{seen[0], seen[1], BeforeAppend(to, reply.elements.back())};
  };
  Transaction(commands, {}, Record(id, sights_of, [=, this] {
                accounts_.history.Aborted(id, {seen[0].account, seen[1].account}, read_call, Now());
              }));
}

// SlotWatch sees a deletion when an engine writes it. After a crash, that is long after the reply.
void Teller::AwaitEarlierDeletions(size_t transaction, Troubles::Time replied) {
  world_.loop.After(kEngineLag, [=, this] {
    if (world_.troubles.served_at < replied + kEngineLag) {
      return AwaitEarlierDeletions(transaction, replied);
    }
    accounts_.history.IgnoreLaterDeletions(transaction);
  });
}

QueueUser::Then Teller::Record(size_t transaction, SightsOf sights_of,
                               std::function<void()> on_null) {
  world_.trace.Note(name_, "transaction {}", transaction);
  return [this, transaction, call = Now(), sights_of = std::move(sights_of),
          on_null = std::move(on_null)](const auto& reply) {
    if (calm() && Now() - call >= kCalmLatency.count()) {
      world_.Problem(fmt::format("without faults, transaction {} took {} ms", transaction,
                                 (Now() - call) / 1'000'000));
    }
    if (IsUnknown(reply)) return;
    if (IsError(reply)) return accounts_.history.Refused(transaction);
    if (reply.type == resp::Reply::Type::kNull) {
      return on_null ? on_null()
                     : accounts_.history.Aborted(transaction, /*watched=*/{}, call, Now());
    }
    accounts_.history.Done(transaction, sights_of(reply), Now());
  };
}

QueueUser::Then Teller::RecordTransfer(size_t transaction, size_t from, size_t to) {
  return Record(transaction, [this, from, to](const resp::Reply& reply) {
    ++accounts_.transfers;
    return Sights{BeforeAppend(from, reply.elements.at(0)), BeforeAppend(to, reply.elements.at(1))};
  });
}

}  // namespace kdb::sim

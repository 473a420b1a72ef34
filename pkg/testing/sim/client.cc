#include "pkg/testing/sim/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/command.h"

namespace kdb::sim {
namespace {

constexpr uint64_t kRegisters = 8;
constexpr uint64_t kNumbers = 6;
constexpr uint64_t kCounters = 3;
constexpr uint64_t kLogs = 3;
constexpr uint64_t kPairs = 2;
constexpr uint64_t kExpiring = 8;
constexpr uint64_t kScripted = 2;
constexpr char kSeldomWrites[] =
    "if ARGV[1] then return redis.call('incr', KEYS[1]) end return redis.call('get', KEYS[1])";

std::string Key(char kind, uint64_t i) { return fmt::format("{}{}", kind, i); }
// Without `rounds` an MSET is cut by group, and a move or a third group may separate the two slots.
std::string PairKey(const Scenario& scenario, uint64_t i, char side) {
  return scenario.moves || scenario.shards > 2 ? fmt::format("p{{p{}}}{}", i, side)
                                               : fmt::format("p{}{}", i, side);
}

}  // namespace

Client::Client(World& world, OpLog& log, SimProxy& proxy, int number)
    : world_(world),
      log_(log),
      proxy_(proxy),
      number_(number),
      name_(fmt::format("{}c{}", proxy.name(), number)),
      // One that waits for no write of its own sees what a deposed leader would still serve.
      reads_only_(number % 3 == 2),
      random_(world.loop.random().Next()) {}

std::vector<std::string> Client::Keys(const Scenario& scenario) {
  std::vector<std::string> keys = AccountKeys(scenario);
  for (const auto& [kind, count] : {std::pair('r', kRegisters),
                                    {'n', kNumbers},
                                    {'c', kCounters},
                                    {'a', kLogs},
                                    {'t', kExpiring},
                                    {'s', kScripted}}) {
    for (uint64_t i = 0; i < count; ++i) keys.push_back(Key(kind, i));
  }
  for (uint64_t i = 0; i < 2 * kPairs; ++i) keys.push_back(PairKey(scenario, i / 2, "xy"[i % 2]));
  return keys;
}

std::string Client::AnyCounter() { return Key('c', random_.Uniform(kCounters)); }

void Client::Start() {
  stopped_ = false;
  ScheduleNext();
}

void Client::Reconnect() {
  if (proxy_.running() && proxy_life_ == proxy_.life()) proxy_.router().Forget(order_);
  order_ = routing::ClientHandle();
  proxy_life_ = proxy_.life();
  ++connection_;
  under_way_ = 0;
}

void Client::ScheduleNext() {
  if (std::exchange(scheduled_, true)) return;
  auto mean = static_cast<uint64_t>(std::chrono::nanoseconds(world_.scenario.think).count());
  // Mostly pauses; sometimes a burst.
  testing::SimLoop::Duration pause(random_.OneIn(3) ? 0 : random_.Uniform(2 * mean));
  world_.loop.After(pause, [this] {
    scheduled_ = false;
    Next();
  });
}

void Client::Next() {
  if (stopped_) return;
  Connect();
  if (proxy_.running() && under_way_ < static_cast<size_t>(world_.scenario.pipeline)) {
    if (world_.scenario.moves && random_.OneIn(10)) {
      UseKeyspace();
    } else if (!world_.scenario.quiet && random_.OneIn(8)) {
      UseAccount();
    } else if (!world_.scenario.quiet && random_.OneIn(12)) {
      UseNumberByScript();
    } else {
      Send(DrawCommand());
    }
  }
  // A reply schedules, too; this is for a full pipeline and for a proxy that is down.
  ScheduleNext();
}

void Client::Send(std::vector<std::string> args, Then then) {
  Post(std::move(args), std::move(then),
       [this](const std::vector<std::string>& sent, routing::ReplyDone done) {
         Submit(sent, std::move(done));
       });
}

void Client::SendAs(std::vector<std::string> call, std::vector<std::string> args, Then then) {
  Post(std::move(call), std::move(then),
       [this, args = std::move(args)](const auto&, routing::ReplyDone done) {
         Submit(args, std::move(done));
       });
}

void Client::Submit(const std::vector<std::string>& args, routing::ReplyDone done) {
  const std::vector<std::string_view> views(args.begin(), args.end());
  const redis::Command* command = nullptr;
  absl::Status resolved = exec::ResolveOnShard(views, &command);
  KDB_CHECK(resolved.ok(), "{}", resolved.ToString());
  proxy_.router().Submit(*command, views, resp::Version::kResp2, order_, std::move(done));
}

void Client::Post(std::vector<std::string> args, Then then, SubmitCall submit) {
  ++under_way_;
  // As its I/O thread would.
  proxy_.executor().Post([this, args = std::move(args), then = std::move(then),
                          submit = std::move(submit), connection = connection_]() mutable {
    if (connection != connection_) return;
    const size_t number = log_.Begin(name_, args);
    submit(args, [this, connection, number, then = std::move(then)](const std::string& reply) {
      OnReply(connection, number, reply, then);
    });
  });
}

void Client::OnReply(uint64_t connection, size_t number, std::string_view reply, const Then& then) {
  KDB_CHECK(connection == connection_, "a reply to a connection that was forgotten");
  --under_way_;
  if (log_.Answer(number, reply) != Outcome::kDone) return;
  ++successes_;
  if (then) then(log_.calls()[number]);
}

void Client::Connect() {
  if (proxy_life_ != proxy_.life()) Reconnect();
}

void Client::WriteAll() {
  Connect();
  for (uint64_t i = 0; i < kRegisters; ++i) Send({"set", Key('r', i), Unique()});
  for (uint64_t i = 0; i < kNumbers; ++i) Send({"incr", Key('n', i)});
  for (uint64_t i = 0; i < kCounters; ++i) Send({"incr", Key('c', i)});
  for (uint64_t i = 0; i < kLogs; ++i) Send({"append", Key('a', i), Unique()});
  for (uint64_t i = 0; i < kPairs; ++i) Send(WritePair(i));
  for (uint64_t i = 0; i < kExpiring; ++i) {
    Send({"set", Key('t', i), Unique(), "px", std::string(kOutlivesAll)});
  }
  UseAllAccounts(/*write=*/true);
  if (world_.scenario.moves) LoadScript();  // a write at every group with slots
}

void Client::ReadAll() {
  Connect();
  auto read = [this](char kind, uint64_t keys) {
    for (uint64_t i = 0; i < keys; ++i) Send({"get", Key(kind, i)});
  };
  read('r', kRegisters);
  read('n', kNumbers);
  read('c', kCounters);
  read('a', kLogs);
  read('t', kExpiring);
  for (uint64_t i = 0; i < kPairs; ++i)
    Send({"mget", PairKey(world_.scenario, i, 'x'), PairKey(world_.scenario, i, 'y')});
  UseAllAccounts(/*write=*/false);
  if (world_.scenario.moves) ReadWide();
}

std::vector<std::string> Client::DrawCommand() {
  std::vector<std::string> args = Draw();
  while (reads_only_ && args[0] != "get" && args[0] != "mget") args = Draw();
  return args;
}

std::vector<std::string> Client::Draw() {
  if (world_.scenario.quiet) return DrawExpiring();
  switch (random_.Uniform(13)) {
    case 0:
    case 1:
    case 2:
    case 3:
      return DrawRegister();
    case 4:
    case 5:
      return DrawNumber();
    case 6:
      return DrawMany();
    case 7:
      return DrawPair();
    case 8:
      return DrawExpiring();
    case 9:
      return DrawScript();
    case 10:
    case 11: {
      std::string key = AnyCounter();
      return random_.OneIn(3) ? std::vector<std::string>{"get", key}
                              : std::vector<std::string>{"incr", key};
    }
    default: {
      std::string key = Key('a', random_.Uniform(kLogs));
      return random_.OneIn(3) ? std::vector<std::string>{"get", key}
                              : std::vector<std::string>{"append", key, Unique()};
    }
  }
}

std::vector<std::string> Client::DrawRegister() {
  std::string key = Key('r', random_.Uniform(kRegisters));
  switch (random_.Uniform(8)) {
    case 0:
      return {"del", key};
    case 1:
      return {"append", key, Unique()};
    case 2:
    case 3:
    case 4:
      return {"set", key, Long(Unique())};
    default:
      return {"get", key};
  }
}

std::vector<std::string> Client::DrawNumber() {
  std::string key = Key('n', random_.Uniform(kNumbers));
  switch (random_.Uniform(8)) {
    case 0:
      return {"del", key};
    case 1:
      return {"set", key, std::to_string(1000 * (++values_) + static_cast<uint64_t>(number_))};
    case 2:
      return {"incrby", key, std::to_string(1 + random_.Uniform(100))};
    case 3:
    case 4:
      return {"incr", key};
    default:
      return {"get", key};
  }
}

std::vector<std::string> Client::DrawMany() {
  bool write = random_.OneIn(2);
  std::vector<std::string> args{write ? "mset" : "mget"};
  uint64_t first = random_.Uniform(kRegisters);
  for (uint64_t i = 0, n = 2 + random_.Uniform(3); i < n; ++i) {
    args.push_back(Key('r', (first + i) % kRegisters));
    if (write) args.push_back(Long(Unique()));
  }
  return args;
}

std::vector<std::string> Client::DrawPair() {
  uint64_t pair = random_.Uniform(kPairs);
  if (random_.OneIn(2))
    return {"mget", PairKey(world_.scenario, pair, 'x'), PairKey(world_.scenario, pair, 'y')};
  return WritePair(pair);
}

std::vector<std::string> Client::WritePair(uint64_t pair) {
  std::string value = Unique();
  return {"mset", PairKey(world_.scenario, pair, 'x'), value, PairKey(world_.scenario, pair, 'y'),
          value};
}

std::vector<std::string> Client::DrawExpiring() {
  std::string key = Key('t', random_.Uniform(kExpiring));
  if (!random_.OneIn(world_.scenario.quiet ? 20 : 3)) return {"get", std::move(key)};
  std::string ttl =
      random_.OneIn(2) ? std::string(kOutlivesAll) : std::to_string(50 + random_.Uniform(1500));
  return {"set", std::move(key), Unique(), "px", std::move(ttl)};
}

std::vector<std::string> Client::DrawScript() {
  return {"eval",
          "redis.call('set', KEYS[1], table.concat(redis.call('time'), '.') .. math.random()) "
          "return redis.call('strlen', KEYS[1])",
          "1", Key('s', random_.Uniform(kScripted))};
}

// The log has each call as the command that its script runs. One task submits them all, so they
// share a batch.
void Client::UseNumberByScript() {
  const std::string key = Key('n', random_.Uniform(kNumbers));
  const size_t room = static_cast<size_t>(world_.scenario.pipeline) - under_way_;
  std::vector<std::pair<std::string, bool>> calls;  // the command, and whether the script runs it
  for (size_t left = 1 + random_.Uniform(std::min<size_t>(room, 3)); left > 0; --left) {
    const bool by_script = !random_.OneIn(3);
    calls.emplace_back(!reads_only_ && random_.OneIn(4) ? "incr" : "get", by_script);
  }
  under_way_ += calls.size();
  proxy_.executor().Post([this, key, calls = std::move(calls), connection = connection_] {
    if (connection != connection_) return;
    for (const auto& [name, by_script] : calls) {
      std::vector<std::string> args{name, key};
      const size_t number = log_.Begin(name_, args);
      if (by_script) {
        log_.NoteScript(number);
        args = {"eval", kSeldomWrites, "1", key};
        if (name == "incr") args.emplace_back("writes");
      }
      Submit(args, [this, connection, number](const std::string& reply) {
        OnReply(connection, number, reply, {});
      });
    }
  });
}

std::string Client::Long(std::string value) const {
  value.resize(std::max(value.size(), world_.scenario.value_bytes), '.');
  return value;
}

std::string Client::Unique() { return fmt::format("[{}.{}]", name_, ++values_); }

}  // namespace kdb::sim

#include "pkg/testing/sim/drawn/table_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/proxy/function_copies.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::sim {
namespace {

// The keys of the first prefix share a slot. The others are spread over all groups.
constexpr char kTaggedPrefix[] = "{d}";
constexpr char kSpreadPrefix[] = "d.";
constexpr uint8_t kOwnDatabases[] = {14, 15};
constexpr size_t kTableConnections = 2;
constexpr size_t kMostUnderWay = 3;

std::string Excerpt(std::string_view text) {
  return absl::CHexEscape(std::string(text.substr(0, 200)));
}

// These errors mean that a proxy and a shard group disagree about a command.
bool IsMisunderstanding(std::string_view reply) {
  return reply == routing::kMalformedReply || reply == routing::kRefusedReply ||
         reply.starts_with("-ERR unknown command") || reply.starts_with("-ERR unknown subcommand");
}

}  // namespace

bool IsDrawnKey(std::string_view key) {
  return key.starts_with(kTaggedPrefix) || key.starts_with(kSpreadPrefix);
}

// It takes nothing from the loop's random numbers, so that runs without it stay as they are.
TableClients::TableClients(World& world, Cluster& cluster)
    : world_(world),
      random_(~world.scenario.seed),
      in_database_0_(NewDrawer({0, kOwnDatabases[0]}, /*may_wipe=*/false)),
      // Queues use every database.
      in_own_databases_(NewDrawer({kOwnDatabases[0], kOwnDatabases[1]}, !world.scenario.queues)) {
  for (size_t i = 0; world.scenario.drawn && i < kTableConnections; ++i) {
    SimProxy& proxy = *cluster.proxies()[i % cluster.proxies().size()];
    connections_.push_back(
        std::make_unique<Connection>(Connection{proxy, fmt::format("{}d{}", proxy.name(), i)}));
  }
}

// They must leave the other clients' keys and scripts alone. Those send FLUSHALL themselves.
testing::CommandDrawer TableClients::NewDrawer(std::vector<int> databases, bool may_wipe) {
  auto allows = [may_wipe, moves = world_.scenario.moves](const redis::Command& row) {
    if (row.reach == redis::Reach::kAll) return false;
    if (row.is(redis::kFlushesScripts)) return !moves;
    const bool flushes = (row.flags & redis::kWrite) != 0 && row.route == redis::Route::kAllGroups;
    return may_wipe || !(flushes || row.reach == redis::Reach::kSwap);
  };
  const uint64_t members = random_.OneIn(3) ? 30 : 8;
  return testing::CommandDrawer(random_.Next(),
                                {.prefixes = {kTaggedPrefix, kTaggedPrefix, kSpreadPrefix},
                                 .databases = std::move(databases),
                                 .members = members,
                                 .largest_value = 600,
                                 .longest_ttl_ms = 4000,
                                 .allows = allows,
                                 .newer = world_.scenario.newer});
}

size_t TableClients::MostKeys(const Scenario& scenario) {
  return scenario.drawn ? 2 * testing::CommandDrawer::kKeysPerPrefix : 0;
}

int64_t TableClients::NowMs() const {
  return kEpochMs + world_.loop.Now() / std::chrono::milliseconds(1);
}

bool TableClients::idle() const {
  return std::ranges::all_of(connections_, [](const auto& connection) {
    return connection->under_way == 0 || connection->life != connection->proxy.life();
  });
}

void TableClients::Start() {
  stopped_ = false;
  for (const auto& connection : connections_) ScheduleStep(*connection);
}

// They are slower than the clients whose calls are judged, which decide how long a run takes.
void TableClients::ScheduleStep(Connection& connection) {
  if (std::exchange(connection.scheduled, true)) return;
  const testing::SimLoop::Duration think =
      std::max(world_.scenario.think, std::chrono::microseconds(25'000));
  const testing::SimLoop::Duration pause(random_.Uniform(4 * static_cast<uint64_t>(think.count())));
  world_.loop.After(pause, [this, &connection] {
    connection.scheduled = false;
    if (stopped_) return;
    if (Connect(connection) && connection.under_way < kMostUnderWay) Step(connection);
    ScheduleStep(connection);
  });
}

bool TableClients::Connect(Connection& connection) {
  if (connection.life != connection.proxy.life()) {
    connection.order = routing::ClientHandle();
    connection.life = connection.proxy.life();
    connection.under_way = 0;
  }
  return connection.proxy.running();
}

void TableClients::Step(Connection& connection) {
  // A seed prefers one database, so that its commands meet each other's keys.
  const bool own = random_.OneIn(8) != (world_.scenario.seed % 2 == 0);
  testing::CommandDrawer& drawer = own ? in_own_databases_ : in_database_0_;
  const uint8_t database = own ? kOwnDatabases[random_.OneIn(8) ? 1 : 0] : 0;
  const routing::ClientMode mode(random_.OneIn(3) ? resp::Version::kResp3 : resp::Version::kResp2,
                                 database);
  if (!random_.OneIn(8)) return Send(connection, mode, drawer.Next(NowMs()));
  drawer.KeepPrefix(random_.OneIn(4) ? kSpreadPrefix : kTaggedPrefix);
  std::vector<Args> commands(1 + random_.Uniform(5));
  for (Args& command : commands) command = drawer.Next(NowMs());
  drawer.KeepPrefix("");
  Transact(connection, mode, std::move(commands), /*watch=*/random_.OneIn(2));
}

void TableClients::WriteExpiring(std::chrono::milliseconds span) {
  constexpr int kTimes = 12;
  constexpr int kFieldsPerTime = 4;
  for (size_t i = 0; i < connections_.size(); ++i) {
    Connection& connection = *connections_[i];
    if (!Connect(connection)) continue;
    const routing::ClientMode mode(resp::Version::kResp2, kOwnDatabases[i % 2]);
    const std::string hash = fmt::format("{}expiring", kSpreadPrefix);
    for (int time = 0; time < kTimes; ++time) {
      const std::string ttl = std::to_string(1 + random_.Uniform(span.count()));
      Args set{"hset", hash};
      Args expire{"hpexpire", hash, ttl, "fields", std::to_string(kFieldsPerTime)};
      for (int field = 0; field < kFieldsPerTime; ++field) {
        expire.push_back(std::to_string(field * kTimes + time));
        set.insert(set.end(), {expire.back(), std::string(random_.Uniform(400), 'e')});
      }
      Send(connection, mode, set);
      Send(connection, mode, expire);
      if (time % 4 == 0) Send(connection, mode, {"psetex", hash + std::to_string(time), ttl, "e"});
    }
  }
}

void TableClients::Send(Connection& connection, routing::ClientMode mode, const Args& args) {
  const redis::Command& row = testing::RowOf(args);
  auto submit = [this, &connection, mode, args](routing::ReplyDone done) {
    Submit(connection, mode, args, std::move(done));
  };
  Post(connection, args, submit, [this, &row](const std::string& reply) {
    if (!reply.starts_with('-')) succeeded_.emplace(row.name);
    // A script passes on the error of a command that the group's level does not have.
    if (row.is(redis::kEvaluates) || !IsMisunderstanding(reply)) return;
    world_.Problem(fmt::format("{} got {}", row.name, Excerpt(reply)));
  });
}

// This follows proxy::Session. Without queues a proxy has no waiters, so it tries a command once.
void TableClients::Submit(Connection& connection, routing::ClientMode mode, const Args& args,
                          routing::ReplyDone done) {
  const redis::Command& row = testing::RowOf(args);
  const std::vector<std::string_view> views(args.begin(), args.end());
  routing::Router& router = connection.proxy.router();
  if (row.is(redis::kChangesFunctions)) {
    return proxy::SubmitFunctionChange(router, row, views, mode, connection.order, std::move(done));
  }
  if (!world_.scenario.queues || !blocking::MayBlock(row, views)) {
    return router.Submit(row, views, mode, connection.order, std::move(done));
  }
  connection.proxy.blocked().waiters().Block(
      ++last_waiter_, std::make_shared<const blocking::Request>(row, views, mode),
      [done = std::move(done)](std::string reply, Clock::Duration) mutable {
        done(std::move(reply));
      });
}

void TableClients::Transact(Connection& connection, routing::ClientMode mode,
                            std::vector<Args> commands, bool watch) {
  const Args& first = commands.front();
  std::vector<int> positions;
  const std::vector<std::string_view> views(first.begin(), first.end());
  if (watch) redis::KeyPositions(testing::RowOf(first), views, &positions);
  if (positions.empty()) return Execute(connection, mode, commands, {});
  Args question{std::string(redis::kKdbWatch.name)};
  for (const int position : positions) question.push_back(first[position]);
  auto submit = [&connection, mode, question](routing::ReplyDone done) {
    connection.proxy.router().Submit(redis::kKdbWatch, {question.begin(), question.end()},
                                     {resp::Version::kResp2, mode.database}, connection.order,
                                     std::move(done));
  };
  auto then = [this, &connection, mode, question,
               commands = std::move(commands)](const std::string& bytes) {
    const resp::Reply versions = resp::ReadReply(bytes).value();
    std::vector<routing::WatchedKey> watches;
    for (size_t i = 0; i < versions.elements.size(); ++i) {
      watches.push_back(
          {question.at(i + 1), static_cast<uint64_t>(versions.elements[i].integer), mode.database});
    }
    if (!watches.empty()) Execute(connection, mode, commands, std::move(watches));
  };
  Post(connection, question, submit, then);
}

void TableClients::Execute(Connection& connection, routing::ClientMode mode,
                           const std::vector<Args>& commands,
                           std::vector<routing::WatchedKey> watches) {
  Args shown{"exec"};
  for (const Args& command : commands) {
    shown.emplace_back(testing::RowOf(command).name);
  }
  auto submit = [&connection, mode, commands,
                 watches = std::move(watches)](routing::ReplyDone done) {
    std::vector<routing::QueuedCommand> queue;
    for (const Args& command : commands) {
      queue.push_back({&testing::RowOf(command), {}, mode.database});
      for (const std::string& arg : command) queue.back().args.Add(arg);
    }
    connection.proxy.router().SubmitTransaction(std::move(queue), watches, mode, connection.order,
                                                std::move(done));
  };
  Post(connection, shown, submit, [this, size = commands.size()](const std::string& bytes) {
    const resp::Reply reply = resp::ReadReply(bytes).value();
    const bool ran = reply.type == resp::Reply::Type::kArray;
    if (ran ? reply.elements.size() == size : !IsMisunderstanding(bytes)) return;
    world_.Problem(fmt::format("a transaction of {} commands got {}", size, Excerpt(bytes)));
  });
}

void TableClients::Post(Connection& connection, const Args& shown,
                        std::function<void(routing::ReplyDone)> submit, Then then) {
  ++connection.under_way;
  const uint64_t call = ++calls_;
  std::string text;
  for (const std::string& arg : shown) text += " " + arg.substr(0, 40);
  world_.trace.Note(connection.name, "d{}{}", call, Excerpt(text));
  auto done = [this, &connection, call, then = std::move(then)](const std::string& reply) {
    --connection.under_way;
    world_.trace.Note(connection.name, "d{} -> {}", call, Excerpt(reply));
    if (!reply.empty() && resp::ReplyLength(reply) == reply.size()) return then(reply);
    world_.Problem(fmt::format("call d{} did not get one reply: {}", call, Excerpt(reply)));
  };
  connection.proxy.executor().Post([submit = std::move(submit), done] { submit(done); });
}

}  // namespace kdb::sim

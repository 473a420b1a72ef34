#include "pkg/testing/sim/queue_user.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/redis/databases.h"

namespace kdb::sim {

Words SharedQueues(Pool pool) {
  return pool.lists ? Words{kMoveSource, "q1", "q2", kMoveTarget} : Words{"z0", "z1"};
}

std::vector<Pool> SharedPools(const Scenario& scenario) {
  const auto higher = static_cast<uint8_t>(1 + scenario.seed % (redis::kDatabases - 1));
  return {{0, true}, {0, false}, {higher, true}, {higher, false}};
}

QueueUser::QueueUser(World& world, SimProxy& proxy, std::string name)
    : world_(world), proxy_(proxy), name_(std::move(name)), random_(world.loop.random().Next()) {}

void QueueUser::Start() {
  stopped_ = false;
  ScheduleStep();
}

// Slower than the other clients, which decide how long a run takes.
void QueueUser::ScheduleStep() {
  if (std::exchange(scheduled_, true)) return;
  const auto think = std::max(world_.scenario.think, std::chrono::microseconds(10'000));
  world_.loop.After(UpTo(5 * think), [this] {
    scheduled_ = false;
    if (stopped_) return;
    if (proxy_.running()) Step();
    ScheduleStep();
  });
}

void QueueUser::Send(uint8_t database, Words args, Then then) {
  SendPipeline(database, {std::move(args)}, std::move(then));
}

void QueueUser::SendPipeline(uint8_t database, std::vector<Words> commands, Then then) {
  if (!proxy_.running()) return;
  proxy_.executor().Post([this, database, commands = std::move(commands), then = std::move(then)] {
    const auto order = std::make_shared<routing::ClientHandle>();  // lives until the last reply
    for (const Words& args : commands) {
      world_.trace.Note(name_, "database {}: {:.20}", database, fmt::join(args, " "));
      const std::vector<std::string_view> views(args.begin(), args.end());
      const redis::Command* row = nullptr;
      KDB_CHECK(redis::Resolve(views, &row).ok(), "{} is no command", fmt::join(args, " "));
      proxy_.router().Submit(
          *row, views, {resp::Version::kResp2, database}, *order,
          [this, args, then, order, began = world_.loop.Now()](const std::string& bytes) {
            const resp::Reply reply = Read(args, began, bytes);
            if (then) then(reply);
          });
    }
  });
}

resp::Reply QueueUser::Read(const Words& args, Troubles::Time began, const std::string& bytes) {
  resp::Reply reply = resp::ReadReply(bytes).value();
  std::string shown = bytes.substr(0, 60);
  std::erase(shown, '\r');
  std::ranges::replace(shown, '\n', ' ');
  world_.trace.Note(name_, "{} {} -> {}", args[0], args[1], shown);
  if (IsError(reply) && !world_.troubles.ExcusesSilence(world_.scenario, began, reply.text) &&
      !MayFailWith(began, reply.text)) {
    world_.Problem(fmt::format("{} {} got {}", args[0], args[1], reply.text));
  }
  return reply;
}

testing::SimLoop::Duration QueueUser::UpTo(testing::SimLoop::Duration longest) {
  return testing::SimLoop::Duration(random_.Uniform(static_cast<uint64_t>(longest.count())));
}

Pool QueueUser::AnySharedPool() {
  const std::vector<Pool> pools = SharedPools(world_.scenario);
  return pools[random_.Uniform(pools.size())];
}

}  // namespace kdb::sim

#include "pkg/testing/sim/expiry/ttl_client.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/testing/sim/client.h"

namespace kdb::sim {
namespace {

constexpr size_t kCompanionKeys = 4;
constexpr uint64_t kLongestShortTtlMs = 2000;
constexpr uint64_t kLongestTtlMs = 60'000;
constexpr int64_t kDistantMs = kEpochMs + 20 * 365 * int64_t{86'400'000};
constexpr uint64_t kStepsPerValue = 20;  // mean
constexpr uint64_t kStepsPerMissingValue = 3;
constexpr char kTtlField[] = "f";

bool IsSourceMissing(const resp::Reply& reply) {
  return IsError(reply) && reply.text.starts_with("ERR no such key");
}

// The other clients judge whether the faults excuse such errors.
bool ComesFromFaults(std::string_view error) {
  for (const char* text : {"TIMEOUT ", "UNKNOWN ", "CROSSSLOT ", "clocks", "another shard group",
                           "had to start again", "op-memory"}) {
    if (Mentions(error, text)) return true;
  }
  return false;
}

}  // namespace

TtlClient::TtlClient(World& world, const Cluster& cluster)
    : world_(world), cluster_(cluster), random_(world.scenario.seed + 7) {
  for (std::string& key : Client::Keys(world.scenario)) {
    if (!Mentions(key, "{")) tags_.push_back(std::move(key));
  }
  while (world.scenario.ttls && companions_.size() < kCompanionKeys) {
    companions_.push_back(NewKey());
  }
}

void TtlClient::Step(uint64_t one_in) {
  if (stopped_ || !random_.OneIn(one_in)) return;
  Lane& lane = lanes_[random_.Uniform(lanes_.size())];
  if (lane.proxy != nullptr) {
    if (lane.proxy->life() == lane.proxy_life) return;
    lane = {};  // the command has died with its proxy
  }
  SimProxy& proxy = *cluster_.proxies()[random_.Uniform(cluster_.proxies().size())];
  if (!proxy.running()) return;
  if (!lane.life) return Write(lane, proxy);
  const std::vector<Sighting>& seen = LifeOf(lane).sightings;
  const bool is_missing = !seen.empty() && !seen.back().present;
  if (random_.OneIn(is_missing ? kStepsPerMissingValue : kStepsPerValue)) return Write(lane, proxy);
  if (!crosses_) return ReadTime(lane, proxy);
  const uint64_t kind = random_.Uniform(8);
  if (kind == 0) return Carry(lane, proxy);
  kind < 4 ? ReadAcrossGroups(lane, proxy) : ReadTime(lane, proxy);
}

void TtlClient::Write(Lane& lane, SimProxy& proxy) {
  if (lane.key.empty()) {
    lane = {.life = {}, .key = NewKey(), .target = NewKey(), .is_field = random_.OneIn(3)};
  }
  lane.life.reset();
  TtlLife life{.name = lane.key, .write = {.slots = {shard::SlotOf(lane.key)}}};
  if (random_.OneIn(8)) {
    life.distant_ms = kDistantMs + static_cast<int64_t>(random_.Uniform(kLongestTtlMs));
  } else {
    life.write.ttl = std::chrono::milliseconds(
        1 + random_.Uniform(random_.OneIn(2) ? kLongestShortTtlMs : kLongestTtlMs));
  }
  const std::string option = life.distant_ms ? "pxat" : "px";
  const std::string time = std::to_string(life.distant_ms.value_or(life.write.ttl.count()));
  std::vector<Words> commands{
      lane.is_field ? Words{"hsetex", lane.key, option, time, "fields", "1", kTtlField, "v"}
                    : Words{"set", lane.key, "v", option, time}};
  if (crosses_ && random_.OneIn(4)) commands.push_back(Companion());
  Send(lane, proxy, std::move(commands), [this, &lane, life](Time began, const resp::Reply&) {
    lane.life = world_.ttl_lives.size();
    TtlWrite& write = world_.ttl_lives.emplace_back(life).write;
    write.sent = began;
    write.answered = world_.loop.Now();
  });
}

void TtlClient::ReadTime(Lane& lane, SimProxy& proxy) {
  const std::string name = LifeOf(lane).distant_ms ? "pexpiretime" : "pttl";
  const Words args =
      lane.is_field ? Words{"h" + name, lane.key, "fields", "1", kTtlField} : Words{name, lane.key};
  Send(lane, proxy, {args}, [this, &lane](Time began, const resp::Reply& reply) {
    constexpr int64_t kNoSuchValue = -2;
    const int64_t told_ms = lane.is_field ? reply.elements.at(0).integer : reply.integer;
    told_ms == kNoSuchValue ? See(lane, began, false) : See(lane, began, true, told_ms);
  });
}

// Such a command sees the latest of its groups' times, so its PTTL would prove nothing.
void TtlClient::ReadAcrossGroups(Lane& lane, SimProxy& proxy) {
  const Words args =
      lane.is_field ? Words{"hexists", lane.key, kTtlField} : Words{"exists", lane.key};
  Send(lane, proxy, {args, Companion()}, [this, &lane](Time began, const resp::Reply& reply) {
    See(lane, began, reply.integer == 1);
  });
}

void TtlClient::Carry(Lane& lane, SimProxy& proxy) {
  const bool copies = random_.OneIn(2);
  const Words args = copies ? Words{"copy", lane.key, lane.target, "replace"}
                            : Words{"rename", lane.key, lane.target};
  Send(lane, proxy, {args}, [this, &lane, copies](Time began, const resp::Reply& reply) {
    if (copies ? reply.integer == 0 : IsSourceMissing(reply)) return See(lane, began, false);
    // A hash may outlive its last field for a while, as in Redis.
    if (!lane.is_field) See(lane, began, true);
    TtlLife& life = LifeOf(lane);
    life.write.slots.push_back(shard::SlotOf(lane.target));
    life.write.carried += world_.loop.Now() - began;
    lane.key.swap(lane.target);
  });
}

void TtlClient::See(const Lane& lane, Time began, bool present, std::optional<int64_t> told_ms) {
  ++sightings_;
  LifeOf(lane).sightings.push_back({began, world_.loop.Now(), present, told_ms});
}

void TtlClient::Send(Lane& lane, SimProxy& proxy, std::vector<Words> commands, Then then) {
  lane.proxy = &proxy;
  lane.proxy_life = proxy.life();
  proxy.executor().Post(
      [this, &lane, &proxy, commands = std::move(commands), then = std::move(then)] {
        const auto order = std::make_shared<routing::ClientHandle>();  // lives until the reply
        const bool alone = commands.size() == 1;
        auto done = [this, &lane, order, alone, then,
                     began = world_.loop.Now()](const std::string& bytes) {
          world_.trace.Note("ttls", "{} -> {}", lane.key, absl::CHexEscape(bytes.substr(0, 100)));
          const resp::Reply reply = resp::ReadReply(bytes).value();
          OnReply(lane, began, alone || IsError(reply) ? reply : reply.elements.at(0), then);
        };
        std::vector<routing::QueuedCommand> queue;
        for (const Words& args : commands) {
          world_.trace.Note("ttls", "{}{}", alone ? "" : "multi: ", fmt::join(args, " "));
          queue.push_back({redis::FindCommand(args[0]), {}});
          for (const std::string& arg : args) queue.back().args.Add(arg);
        }
        if (alone) {
          const Words& args = commands.front();
          return proxy.router().Submit(*redis::FindCommand(args[0]), {args.begin(), args.end()},
                                       resp::Version::kResp2, *order, std::move(done));
        }
        proxy.router().SubmitTransaction(std::move(queue), {}, resp::Version::kResp2, *order,
                                         std::move(done));
      });
}

void TtlClient::OnReply(Lane& lane, Time began, const resp::Reply& reply, const Then& then) {
  lane.proxy = nullptr;
  if (!IsError(reply) || IsSourceMissing(reply)) return then(began, reply);
  if (!ComesFromFaults(reply.text)) {
    world_.Problem(fmt::format("a command on {} got {}", lane.key, reply.text));
  }
  if (IsUnknown(reply)) lane = {};
}

Words TtlClient::Companion() {
  const std::string& key = companions_[random_.Uniform(companions_.size())];
  return random_.OneIn(2) ? Words{"exists", key} : Words{"set", key, "v"};
}

std::string TtlClient::NewKey() {
  return fmt::format("{{{}}}ttl{}", tags_[random_.Uniform(tags_.size())], ++world_.ttl_keys);
}

}  // namespace kdb::sim

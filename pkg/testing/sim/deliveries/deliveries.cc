#include "pkg/testing/sim/deliveries/deliveries.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {
namespace {

constexpr char kJobStream[] = "jobs";
constexpr char kJobGroup[] = "workers";
// Other clients count the keys of database 0, and flush those above this one.
constexpr uint64_t kLastJobDatabase = 13;
constexpr std::chrono::seconds kDeliveryLimit{60};
constexpr uint64_t kCalmAcks = 5;

// A pending entry that was deleted has no fields.
DeliveryLedger::Entries StreamEntriesOf(const resp::Reply& reply) {
  DeliveryLedger::Entries entries;
  if (reply.elements.empty()) return entries;
  for (const resp::Reply& entry : reply.elements[0].elements.at(1).elements) {
    const std::vector<resp::Reply>& fields = entry.elements.at(1).elements;
    entries.push_back({std::string(entry.elements[0].text),
                       fields.empty() ? std::string() : std::string(fields.at(1).text)});
  }
  return entries;
}

Words WithEntryIds(Words args, const DeliveryLedger::Entries& entries) {
  for (const DeliveryLedger::Entry& entry : entries) args.push_back(entry.id);
  return args;
}

}  // namespace

// It is one consumer, also after its proxy has restarted, and sends one command at a time.
class Deliveries::Worker final : public QueueUser {
 public:
  Worker(Deliveries& all, SimProxy& proxy)
      : QueueUser(all.world_, proxy, proxy.name() + "work"), all_(all), ledger_(all.ledger_) {}

  bool idle() const { return busy_in_ != proxy_.life(); }

 private:
  void Step() override {
    if (!idle()) return;
    if (!has_group_) return CreateGroup();
    if (all_.adding_ && random_.OneIn(2)) return Add();
    random_.OneIn(4) ? ReadPending() : ReadNew();
  }

  bool MayFailWith(Troubles::Time /*began*/, std::string_view error) const override {
    return error.starts_with("BUSYGROUP ");
  }

  void CreateGroup() {
    Ask({"xgroup", "create", kJobStream, kJobGroup, "0", "mkstream"}, [this](const auto& reply) {
      has_group_ = !IsError(reply) || reply.text.starts_with("BUSYGROUP ");
    });
  }

  void Add() {
    const std::string value = fmt::format("{}.{}", name_, ++added_);
    ledger_.AddSent(value);
    Ask({"xadd", kJobStream, "*", "job", value}, [this, value](const resp::Reply& reply) {
      IsError(reply) ? ledger_.AddRefused(value) : ledger_.Added({std::string(reply.text), value});
    });
  }

  // Some entries stay pending for a while, so that they meet a failover.
  void ReadNew() {
    ledger_.ReadSent(name_);
    const std::string count = std::to_string(DeliveryLedger::kEntriesPerRead);
    Ask({"xreadgroup", "group", kJobGroup, name_, "count", count, "streams", kJobStream, ">"},
        [this](const resp::Reply& reply) {
          const DeliveryLedger::Entries entries = StreamEntriesOf(reply);
          ledger_.Read(name_, entries);
          if (random_.OneIn(2)) Acknowledge(entries);
        });
  }

  void ReadPending() {
    Ask({"xreadgroup", "group", kJobGroup, name_, "streams", kJobStream, "0"},
        [this](const resp::Reply& reply) {
          if (IsError(reply)) return;
          const DeliveryLedger::Entries entries = StreamEntriesOf(reply);
          ledger_.Listed(name_, entries);
          Acknowledge(entries);
        });
  }

  // XDEL keeps the stream short, because checks read its whole slot after each write.
  void Acknowledge(const DeliveryLedger::Entries& entries) {
    if (entries.empty()) return;
    ledger_.AckSent(entries);
    Ask(WithEntryIds({"xack", kJobStream, kJobGroup}, entries), [this, entries](const auto& reply) {
      if (IsError(reply)) return ledger_.AckEnded(name_, entries, std::nullopt);
      ledger_.AckEnded(name_, entries, static_cast<size_t>(reply.integer));
      Ask(WithEntryIds({"xdel", kJobStream}, entries), [](const resp::Reply& /*reply*/) {});
    });
  }

  // `then` is not called if the outcome is unknown.
  void Ask(Words args, Then then) {
    busy_in_ = proxy_.life();
    const auto database = static_cast<uint8_t>(1 + world_.scenario.seed % kLastJobDatabase);
    Send(database, std::move(args), [this, then = std::move(then)](const resp::Reply& reply) {
      busy_in_ = 0;
      if (!IsUnknown(reply)) then(reply);
    });
  }

  const Deliveries& all_;
  DeliveryLedger& ledger_;
  uint64_t busy_in_ = 0;  // the life of the proxy that has its command
  uint64_t added_ = 0;
  bool has_group_ = false;
};

Deliveries::Deliveries(World& world, Cluster& cluster)
    : world_(world), ledger_([&world](std::string what) { world.Problem(std::move(what)); }) {
  if (!world.scenario.has_deliveries()) return;
  for (const auto& proxy : cluster.proxies()) {
    workers_.push_back(std::make_unique<Worker>(*this, *proxy));
  }
}

Deliveries::~Deliveries() = default;

void Deliveries::Start() {
  for (const auto& worker : workers_) worker->Start();
}

void Deliveries::Stop() {
  for (const auto& worker : workers_) worker->Stop();
}

bool Deliveries::Finish() {
  if (workers_.empty()) return true;
  const uint64_t goal = ledger_.acknowledged() + kCalmAcks;
  Start();
  world_.Require(
      world_.loop.RunUntil([&] { return ledger_.acknowledged() >= goal; }, kDeliveryLimit),
      "workers get too few stream entries after all was healed");
  adding_ = false;
  const auto idle = [this] { return std::ranges::all_of(workers_, &Worker::idle); };
  world_.loop.RunUntil([&] { return idle() && !ledger_.AnyUnfinished(); }, kDeliveryLimit);
  Stop();
  world_.Require(world_.loop.RunUntil(idle, kDeliveryLimit), "a worker's command has no answer");
  if (const std::optional<std::string> id = ledger_.AnyUnfinished()) {
    world_.Problem(fmt::format("stream entry {} was lost", *id));
  }
  return world_.problems.empty();
}

}  // namespace kdb::sim

#include "pkg/testing/sim/loans/pipelines.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_replace.h"
#include "pkg/testing/sim/order/connection.h"
#include "pkg/testing/sim/order/judge.h"
#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {
namespace {

constexpr int kSendersPerProxy = 2;
constexpr size_t kPipelinedCallsInFaults = 3000;
constexpr size_t kPipelinedCallsAfterFaults = 300;
constexpr size_t kFullPipeline = 12;
constexpr std::chrono::seconds kPipelinesLimit{60};

// The first commands of a pipeline must fit into the deadline, and each may need a round.
std::chrono::seconds PipelineTime(const Scenario& scenario) {
  return std::chrono::seconds(scenario.has_tiny_batches() ? 10 : 3);
}

}  // namespace

class Pipelines::Sender final : public QueueUser {
 public:
  Sender(Pipelines& all, SimProxy& proxy, int number)
      : QueueUser(all.world_, proxy, fmt::format("{}pipe{}", proxy.name(), number)), all_(all) {}

  // The router may still have the writes of a connection that has vanished.
  bool idle() const {
    return proxy_.router().idle() && (!connected() || connection_->under_way() == 0);
  }
  void ReadAllLogs() { Connect().ReadAllLogs(); }

 private:
  bool connected() const { return connection_ != nullptr && life_ == proxy_.life(); }

  void Step() override {
    if (!random_.OneIn(3)) return;
    proxy_.executor().Post([this] {
      if (stopped() || all_.history_->calls().size() >= all_.call_limit_) return;
      if (connected() && world_.scenario.Has(Fault::kProxy) && random_.OneIn(30)) {
        connection_->Close();
        connection_.reset();
      }
      if (Connect().under_way() < kFullPipeline) connection_->SendPipeline();
    });
  }

  order::Connection& Connect() {
    if (connected()) return *connection_;
    life_ = proxy_.life();
    const auto trace = [this](size_t number) {
      // A call is traced first when it is sent.
      if (number == all_.began_.size()) all_.began_.push_back(world_.loop.Now());
      world_.trace.Note(name_, "{}", all_.history_->Describe(number));
    };
    connection_ = std::make_unique<order::Connection>(
        order::Connection::Parts{proxy_.router(), proxy_.executor(), *all_.history_,
                                 *all_.workload_, trace},
        Random(random_.Next()));
    return *connection_;
  }

  Pipelines& all_;
  std::unique_ptr<order::Connection> connection_;
  uint64_t life_ = 0;  // of the proxy
};

Pipelines::Pipelines(World& world, Cluster& cluster)
    : world_(world), call_limit_(kPipelinedCallsInFaults) {
  if (!world.scenario.has_order()) return;
  history_ = std::make_unique<order::History>(
      order::Keys(), order::Promises{.strict_order = world.scenario.router.strict_order},
      [this](size_t number, std::string_view error) {
        return IsExcused(began_.at(number), error);
      });
  workload_ = std::make_unique<order::Workload>(*history_, order::WorkloadOptions(),
                                                Random(world.loop.random().Next()));
  for (const auto& proxy : cluster.proxies()) {
    for (int i = 0; i < kSendersPerProxy; ++i) {
      senders_.push_back(std::make_unique<Sender>(*this, *proxy, i));
    }
  }
}

Pipelines::~Pipelines() = default;

void Pipelines::Start() {
  for (const auto& sender : senders_) sender->Start();
}

void Pipelines::Stop() {
  for (const auto& sender : senders_) sender->Stop();
}

// Without faults, only a deadline that the scenario has shrunk excuses a timeout. After a clock
// fault, a step of log time may still make a command late.
bool Pipelines::IsExcused(Troubles::Time began, std::string_view error) const {
  if (phase_ == Phase::kLastReads) return false;
  const Scenario& scenario = world_.scenario;
  const Troubles& troubles = world_.troubles;
  if (!error.starts_with("TIMEOUT ") && !error.starts_with("UNKNOWN ")) {
    return troubles.ExcusesSkew(scenario, began, error);
  }
  if (scenario.router.deadline < PipelineTime(scenario)) return true;
  if (phase_ == Phase::kCalm && !scenario.Has(Fault::kClock)) return false;
  if (troubles.ExcusesSilence(scenario, began, error)) return true;
  // "Equally slow disks give slow service", and a command waits for dozens of earlier ones.
  if (began < troubles.slowed_until) return true;
  // Each of those may wait for the bank's locks, or for a dead proxy's.
  return (troubles.WasHindered(began) || IsSlowCluster(scenario) || scenario.own_settings) &&
         troubles.spare.Since(began) < 2 * PipelineTime(scenario);
}

bool Pipelines::AwaitIdle() {
  const auto idle = [this] { return std::ranges::all_of(senders_, &Sender::idle); };
  if (world_.loop.RunUntil(idle, kPipelinesLimit)) return true;
  history_->Blame(order::Rule::kLiveness, "a pipeline has no answer, or a router is never idle");
  return false;
}

bool Pipelines::Finish() {
  if (senders_.empty()) return true;
  if (AwaitIdle()) phase_ = Phase::kCalm;
  call_limit_ = history_->calls().size() + kPipelinedCallsAfterFaults;
  Start();
  const auto sent = [this] { return history_->calls().size() >= call_limit_; };
  if (!world_.loop.RunUntil(sent, kPipelinesLimit)) {
    history_->Blame(order::Rule::kLiveness, "without faults, too few pipelines are sent");
  }
  Stop();
  if (AwaitIdle()) {
    phase_ = Phase::kLastReads;
    senders_.front()->ReadAllLogs();
    if (AwaitIdle()) order::Judge(*history_);
  }
  for (const auto& [rule, text] : history_->violations()) {
    world_.Problem(absl::StrReplaceAll(text, {{"\n ", " |"}}));
  }
  return history_->violations().empty();
}

}  // namespace kdb::sim

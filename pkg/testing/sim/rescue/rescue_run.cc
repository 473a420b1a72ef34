#include "pkg/testing/sim/rescue/rescue_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/rescue/report.h"
#include "pkg/testing/sim/backups.h"
#include "pkg/testing/sim/faults.h"
#include "pkg/testing/sim/rescue/lineage.h"
#include "pkg/testing/sim/rescue/rescuer.h"
#include "pkg/testing/sim/rescue/scribe.h"
#include "pkg/testing/sim/scaler.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kRescueLookEvery{5};
constexpr std::chrono::milliseconds kRescuePollEvery{100};
// A run of the tool whose target is lost tries for about three minutes, before the next can start.
constexpr std::chrono::seconds kRescueEndLimit{400};
constexpr std::chrono::seconds kRescueStepLimit{60};
// A step that a killed run has sent is applied by then, or never.
constexpr std::chrono::seconds kLateStepLimit{3};

class RescueRun {
 public:
  RescueRun(const Scenario& scenario, bool print_trace);

  Report Run();

 private:
  using Duration = testing::SimLoop::Duration;

  void Start();
  void OnSent(testing::EndpointId from, const raft::Message& message);
  void Look();
  // Returns the worst copy of the group that a plan has used.
  const catalog::LostGroup& NoteCopy(const catalog::LostGroup& lost);
  void RunFaults();
  void Strike(LossAt at);
  bool EndRescues();
  bool Rebalance();
  bool UseAllKeys();
  bool IsSettled() const;
  bool NewReplicasAgree() const;
  bool RestoreAll();
  absl::Status ReadRestored(RestoredCluster& restored, const Call& mark);
  void Judge();
  void CountCases(const catalog::Rescue& rescue);
  // Runs the simulation until `done`. Otherwise `what` is a problem, unless it is null.
  bool Await(const std::function<bool()>& done, Duration limit, const char* what = nullptr);
  Report MakeReport() const;

  World world_;
  Random random_;
  Cases cases_;
  Scrolls scrolls_;
  Lineage lineage_;
  std::vector<std::unique_ptr<MemberChanges>> members_;  // they outlive the servers
  Cluster cluster_;
  std::vector<std::unique_ptr<Client>> no_clients_;
  Faults faults_;
  Scaler scaler_;
  Bank no_bank_;
  std::vector<std::unique_ptr<Scribe>> scribes_;
  std::optional<Backups> backups_;
  std::deque<Loss> losses_;
  std::optional<Rescuer> rescuer_;
  std::map<uint64_t, catalog::LostGroup> worst_copies_;  // by group
  Duration lost_at_ = Deed::kNever;
  Duration rescued_at_ = Deed::kNever;
  std::vector<std::string> values_;  // of the keys, at the end
};

RescueRun::RescueRun(const Scenario& scenario, bool print_trace)
    : world_(scenario, print_trace),
      random_(scenario.seed + 3),
      lineage_(world_, scrolls_.keys),
      cluster_(world_),
      faults_(world_, cluster_, members_, no_clients_),
      scaler_(world_, cluster_),
      no_bank_(world_, cluster_) {}

Report RescueRun::Run() {
  if (!cluster_.Boot()) {
    world_.Problem("the groups were not born");
    return MakeReport();
  }
  Start();
  RunFaults();
  const auto fenced = [this] { return std::ranges::all_of(losses_, &Loss::AllAreFenced); };
  if (EndRescues() && Await(fenced, kRescueStepLimit, "an old member does not fence itself") &&
      Rebalance() && UseAllKeys() &&
      Await([this] { return IsSettled(); }, kRescueStepLimit, "a loan or a decision is left") &&
      Await([this] { return NewReplicasAgree(); }, kRescueStepLimit, "new replicas differ") &&
      RestoreAll()) {
    Judge();
  }
  return MakeReport();
}

void RescueRun::Start() {
  const Scenario& scenario = world_.scenario;
  for (const auto& calls : cluster_.operators()) calls->Stop();
  for (const auto& group : cluster_.groups()) {
    members_.emplace_back(std::make_unique<MemberChanges>(world_, *group))->Start();
  }
  for (int i = 0; i < scenario.lost_groups; ++i) {
    members_.push_back(std::make_unique<MemberChanges>(world_, cluster_.AddGroup(3)));
  }
  for (const auto& proxy : cluster_.proxies()) {
    proxy->Start();
    for (int i = 0; i < scenario.clients_per_proxy; ++i) {
      const std::string name = fmt::format("scribe{}", scribes_.size());
      scribes_.emplace_back(std::make_unique<Scribe>(world_, *proxy, name, scrolls_))->Start();
    }
  }
  if (scenario.backups) backups_.emplace(world_, no_bank_, cluster_.proxies().front()->endpoint());
  rescuer_.emplace(world_, cluster_, losses_, backups_ ? &backups_->repository() : nullptr, cases_);
  Look();
  // Now and then the store is still empty when the group is lost.
  if (backups_ && !random_.OneIn(8))
    Await([this] { return backups_->taken() > 0; }, kRescueStepLimit);
  faults_.Start();
  world_.on_sent = [this, ambush = world_.on_sent](auto from, const raft::Message& message) {
    OnSent(from, message);
    ambush(from, message);
  };
  std::vector<uint32_t> slots;
  for (const std::string& key : scrolls_.keys) slots.push_back(shard::SlotOf(key));
  scaler_.Prefer(std::move(slots));
  if (scenario.moves) scaler_.Start();
}

void RescueRun::OnSent(testing::EndpointId from, const raft::Message& message) {
  const SimServer& server = *cluster_.servers().at(from - 1);
  lineage_.Sent(server.identity().birth.value().gid(), message);
  if (server.fenced()) {
    world_.Problem(fmt::format("the fenced member on {} takes part in its group", server.name()));
  }
}

void RescueRun::Look() {
  world_.loop.After(kRescueLookEvery, [this] { Look(); });
  for (Loss& loss : losses_) loss.Look();
  rescuer_->Look();
  if (world_.catalog.rescue().move() == 0) return;
  for (const catalog::LostGroup& lost : world_.catalog.rescue().groups()) {
    if (lost.has_copy()) NoteCopy(lost);
  }
}

// A rescue may choose again after it has filled some slots.
const catalog::LostGroup& RescueRun::NoteCopy(const catalog::LostGroup& lost) {
  catalog::LostGroup& worst = worst_copies_.try_emplace(lost.gid(), lost).first->second;
  const auto end = [](const catalog::Copy& copy) { return std::pair(copy.term(), copy.index()); };
  if (end(lost.copy()) < end(worst.copy())) worst = lost;
  return worst;
}

void RescueRun::RunFaults() {
  const Scenario& scenario = world_.scenario;
  const Duration faults_end = world_.loop.Now() + scenario.max_fault_time();
  world_.loop.RunFor(std::chrono::milliseconds(500 + random_.Uniform(3000)));
  Strike(scenario.loss);
  lost_at_ = world_.loop.Now();
  scaler_.Stop();  // it would give slots to the new group before the rescue can
  if (scenario.lost_groups > 1) {
    const uint64_t stage = random_.OneIn(3) ? 0 : random_.Uniform(Loss::kNever);
    world_.loop.RunUntil([&] { return losses_.empty() || losses_[0].stage() >= stage; },
                         3 * scenario.fault_time);
    if (stage == Loss::kRetired) world_.loop.RunFor(kRescuePollEvery * random_.Uniform(20));
    Strike(LossAt::kAnyTime);
  }
  const Duration left = faults_end - world_.loop.Now();
  if (Await([this] { return rescuer_->idle(); },
            std::min<Duration>(left, 3 * scenario.fault_time))) {
    ++cases_["runs whose rescues ended under faults"];
    world_.loop.RunFor(std::chrono::milliseconds(random_.Uniform(3000)));
  }
  for (Loss& loss : losses_) loss.Heal();
  faults_.Heal(nullptr);
  rescuer_->Heal();
}

// A second loss may hit a target.
void RescueRun::Strike(LossAt at) {
  std::vector<uint64_t> gids;
  for (const catalog::Group& group : world_.catalog.groups()) {
    const bool born =
        group.state() == catalog::Group::JOINED || group.state() == catalog::Group::LEAVING;
    if (born && std::ranges::count(losses_, group.gid(), &Loss::gid) == 0) {
      gids.push_back(group.gid());
    }
  }
  if (gids.empty()) return;
  const bool newest = !losses_.empty() && random_.OneIn(2);
  const uint64_t gid = newest ? gids.back() : gids[random_.Uniform(gids.size())];
  if (std::cmp_greater(gid, world_.scenario.shards)) ++cases_["losses of a new group"];
  Loss loss(world_, cluster_, *cluster_.groups()[gid], *members_[gid], cases_);
  loss.Strike(at);
  losses_.push_back(std::move(loss));
}

bool RescueRun::EndRescues() {
  do {
    const auto idle = [this] { return rescuer_->idle(); };
    if (!Await(idle, kRescueEndLimit, "the rescue does not end")) return false;
    world_.loop.RunFor(kLateStepLimit);
  } while (!rescuer_->idle());
  rescued_at_ = world_.loop.Now();
  return true;
}

// The cluster must be as good as any other: slots move to and from the new groups.
bool RescueRun::Rebalance() {
  if (!world_.scenario.moves) return true;
  if (!Await([this] { return scaler_.NoMoveIsLeft(); }, kRescueStepLimit, "a move does not end")) {
    return false;
  }
  if (!scaler_.Spread(scaler_.AnyGroups(), kRescueStepLimit)) {
    world_.Problem("the rebalance after the rescue does not end");
    return false;
  }
  return Await([this] { return world_.slots.MatchesCatalog(); }, kRescueStepLimit,
               "a group keeps slots that are not its own");
}

// Each proxy must serve every key. The last reads give the values.
bool RescueRun::UseAllKeys() {
  for (const auto& scribe : scribes_) scribe->Stop();
  const auto idle = [this] { return std::ranges::all_of(scribes_, &Scribe::idle); };
  if (!Await(idle, kRescueStepLimit, "calls without an answer")) return false;
  const std::vector<Deed>& deeds = scrolls_.journal.deeds();
  const Duration end = world_.loop.Now() + kRescueStepLimit;
  size_t i = 0;
  while (i < scribes_.size() && world_.loop.Now() < end) {
    // A write of unknown outcome has happened by its deadline, or never will.
    world_.loop.RunFor(i == 0 ? world_.scenario.router.deadline : kRescuePollEvery);
    const size_t first = deeds.size();
    scribes_[i]->UseAll();
    world_.loop.RunFor(kRescuePollEvery);
    if (!Await(idle, kRescueStepLimit, "calls without an answer")) return false;
    values_.clear();
    const bool done = std::all_of(deeds.begin() + static_cast<ptrdiff_t>(first), deeds.end(),
                                  [](const Deed& deed) { return deed.outcome == Outcome::kDone; });
    if (!done) continue;
    for (size_t number = first; number < deeds.size(); ++number) {
      if (!deeds[number].writes) values_.push_back(deeds[number].values[0]);
    }
    i += static_cast<size_t>(world_.scenario.clients_per_proxy);
  }
  if (i < scribes_.size()) world_.Problem("a key is not served after the rescue");
  return i >= scribes_.size();
}

bool RescueRun::IsSettled() const {
  return std::ranges::all_of(world_.catalog.groups(), [this](const catalog::Group& group) {
    const SimServer* leader = cluster_.groups()[group.gid()]->leader();
    if (leader == nullptr) return false;
    const auto book = leader->kv()->replica().state().ReadSlots().value().loans;
    return book->loans.empty() && book->decisions.empty();
  });
}

bool RescueRun::NewReplicasAgree() const {
  return std::ranges::all_of(world_.catalog.groups(), [this](const catalog::Group& listed) {
    if (std::cmp_less_equal(listed.gid(), world_.scenario.shards)) return true;
    const ServerGroup& group = *cluster_.groups()[listed.gid()];
    if (group.leader() == nullptr) return false;
    const raftnode::Membership members = group.leader()->member()->group().membership();
    if (!group.Settled(members)) return false;
    std::set<uint64_t> digests;
    for (const SimMember* member : group.Running(members)) {
      digests.insert(hashcheck::StateDigest(member->engine()).value());
    }
    return digests.size() == 1;
  });
}

bool RescueRun::RestoreAll() {
  if (!backups_) return true;
  if (!backups_->Finish()) {
    world_.Problem("no backup after the rescue");
    return false;
  }
  backups_->on_restored = [this](auto& restored, const Call& mark) {
    return ReadRestored(restored, mark);
  };
  backups_->CheckRestores();
  return true;
}

absl::Status RescueRun::ReadRestored(RestoredCluster& restored, const Call& mark) {
  Deed read{.keys = {},
            .began = Duration(mark.call),
            .ended = Duration(mark.ret),
            .outcome = Outcome::kDone};
  for (const std::string& key : scrolls_.keys) {
    KDB_ASSIGN_OR_RETURN(const std::optional<std::string> value, restored.Get(key));
    read.keys.push_back(read.keys.size());
    read.values.push_back(value.value_or(""));
  }
  ++cases_[read.ended < lost_at_ ? "restores of a time before a loss" : "restores of a later time"];
  world_.trace.Note(mark.client, "read {} at {} ms", scrolls_.journal.Add(read),
                    read.began / std::chrono::milliseconds(1));
  return absl::OkStatus();
}

void RescueRun::Judge() {
  Aftermath after{.values = values_,
                  .planned_at = rescuer_->planned_at(),
                  .heard_proxies = rescuer_->heard_proxies(),
                  .complete = true,
                  .exposed = [this](size_t key, const std::string& entry) {
                    return lineage_.IsExposed(key, entry);
                  }};
  for (const catalog::Rescue& report : world_.catalog.rescues()) {
    const std::chrono::milliseconds time(std::max(rescue::WholeUntil(report), kEpochMs) - kEpochMs);
    after.whole_until = std::min<Duration>(after.whole_until, time);
    for (const catalog::LostGroup& lost : report.groups()) {
      const catalog::LostGroup& worst = NoteCopy(lost);
      after.complete &= lineage_.IsComplete(worst);
      after.forked |= lineage_.IsForked(worst) || lineage_.IsForked(lost);
      lineage_.CheckKept(report, worst, values_);
    }
    CountCases(report);
  }
  for (std::string& violation : scrolls_.journal.Judge(after)) world_.Problem(std::move(violation));
  cases_["acknowledged writes lost"] += scrolls_.journal.CountLost(values_);
  if (world_.catalog.rescues().empty()) {
    ++cases_["runs whose groups recovered by themselves"];
  } else if (after.complete || after.forked) {
    ++cases_[after.complete ? "runs with complete copies" : "runs with a deposed copy"];
  }
}

void RescueRun::CountCases(const catalog::Rescue& rescue) {
  for (const catalog::LostGroup& lost : rescue.groups()) {
    const bool learner = lost.copy().member().role() == catalog::Member::LEARNER;
    ++cases_["copies of kind " +
             (learner ? "LEARNER" : catalog::Copy::Kind_Name(lost.copy().kind()))];
  }
  for (const catalog::RescuedSlots& part : rescue.parts()) {
    ++cases_["parts from " + catalog::RescuedSlots::Source_Name(part.source())];
  }
  cases_["loans completed"] += rescue.completed_loans();
  cases_["loans undecided"] += rescue.undecided_loans();
}

bool RescueRun::Await(const std::function<bool()>& done, Duration limit, const char* what) {
  const Duration end = world_.loop.Now() + limit;
  while (!done()) {
    if (world_.loop.Now() >= end) {
      if (what != nullptr) world_.Problem(what);
      return false;
    }
    world_.loop.RunFor(kRescuePollEvery);
  }
  return true;
}

// Commands must fail while a group is lost, so those of that time do not count as failures.
Report RescueRun::MakeReport() const {
  Report report{.problems = world_.problems, .trace_hash = world_.trace.hash()};
  for (const Deed& deed : scrolls_.journal.deeds()) {
    ++report.calls;
    if (deed.outcome == Outcome::kDone) {
      ++report.done;
      if (deed.began < rescued_at_) ++report.done_in_faults;
    } else if (deed.ended < lost_at_) {
      ++(deed.outcome == Outcome::kOpen ? report.unknown : report.timeouts);
    }
  }
  report.faults = faults_.injected();
  report.changes = world_.changes;
  report.transfers = world_.transfers;
  report.snapshots = world_.snapshots;
  report.moved_slots = world_.slots.moved();
  report.restored_backups = world_.restored_backups;
  report.restored_times = world_.restored_times;
  report.standbys = world_.standbys;
  report.decisions = world_.slots.decisions();
  report.rescues = cases_;
  report.simulated_seconds = std::chrono::duration<double>(world_.loop.Now()).count();
  return report;
}

}  // namespace

Report RunWithRescue(const Scenario& scenario, bool print_trace) {
  return RescueRun(scenario, print_trace).Run();
}

}  // namespace kdb::sim

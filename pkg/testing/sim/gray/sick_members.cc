#include "pkg/testing/sim/gray/sick_members.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/check.h"

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kYieldLimit{10};
constexpr seconds kStalledYieldLimit{4};
constexpr seconds kSlowElectionLimit{15};
// Proxies find a new leader within this time.
constexpr seconds kRerouteTime{5};
constexpr seconds kSteadyTime{30};
// Every client must get an answer in each such period.
constexpr seconds kServicePeriod{10};
constexpr milliseconds kLookAtLeaderEvery{50};
constexpr milliseconds kWriteToMetaEvery{500};

raft::Term TermAt(const SimServer& server) {
  return server.member() == nullptr ? 0 : server.member()->group().leadership().term;
}

}  // namespace

SickMembers::SickMembers(World& world, Cluster& cluster, const OpLog& log,
                         const std::vector<std::unique_ptr<Client>>& clients)
    : world_(world),
      group_(options_.in_meta ? cluster.meta() : cluster.shard()),
      meta_(cluster.meta()),
      log_(log),
      clients_(clients),
      leader_(group_.leader()),
      term_(NewestTerm()) {}

void SickMembers::Run() {
  if (!world_.Require(leader_ != nullptr, "a healthy group has no leader")) return;
  RunCourse();
  ward_.SetAllSick(false);
  for (const auto& server : group_.servers()) server->Start();
  for (const auto& copy : copies_) copy->Dismantle();
}

void SickMembers::RunCourse() {
  switch (options_.course) {
    case Course::kTwo:
      ward_.SetSick(AnyFollower(), true);
      return RunSickLeader();
    case Course::kOneDown:
      AnyFollower().Stop(End::kPowerOff);
      return RunSickLeader();
    case Course::kFollower:
      return RunSickFollower();
    case Course::kAll:
      return RunAllSick();
    case Course::kFollows:
      return RunFollowing();
    case Course::kFlaps:
      return RunBouts(seconds(9), 1);
    case Course::kNoise:
      return RunBouts(seconds(3), 0);
    case Course::kCopy:
      return RunCopies();
    case Course::kNoMeta:
      return RunWithoutMeta();
    default:
      return RunSickLeader();
  }
}

void SickMembers::RunSickLeader() {
  const Duration began = world_.loop.Now();
  ward_.SetSick(*leader_, true);
  const seconds limit = options_.ailment == Ailment::kHungSync ? kStalledYieldLimit : kYieldLimit;
  if (!Await([this] { return !ward_.IsSick(*leader_); }, limit)) {
    return world_.Problem(fmt::format("no healthy member leads after {} s", limit.count()));
  }
  world_.trace.Note("gray", "a healthy member leads after {:.1f} s",
                    Seconds(world_.loop.Now() - began));
  Pass(kRerouteTime);
  CheckNamed();
  CheckSteady();
}

void SickMembers::RunSickFollower() {
  ward_.SetSick(AnyFollower(), true);
  CheckServes(kYieldLimit);
  CheckChanges(0);
  CheckNamed();
  for (int i = 0; i < 2; ++i) {
    leader_->member()->node().TransferLeader(std::nullopt, [this](const absl::Status& status) {
      if (!status.ok()) world_.Problem(fmt::format("a transfer failed: {}", status.ToString()));
    });
    Pass(seconds(2));
  }
  // A slow member may win an election, and then yields.
  if (options_.ailment == Ailment::kHungApply && !CrashLeader()) return;
  if (sick_winners_ > 0) return world_.Problem("a sick member became leader");
  Pass(kRerouteTime);
  CheckSteady();
}

void SickMembers::RunAllSick() {
  ward_.SetAllSick(true);
  const raft::Term term = term_;
  CheckServes(kYieldLimit);
  if (NewestTerm() != term) return world_.Problem("the leader yields although no member is better");
  if (!CrashLeader()) return;
  if (group_.servers().size() == 1 && term_ > term + 1) {
    world_.Problem(fmt::format("the only voter needs {} terms to elect itself", term_ - term));
  }
  Pass(kRerouteTime);
  CheckSteady();
}

// Look() makes each new leader sick.
void SickMembers::RunFollowing() {
  ward_.SetSick(*leader_, true);
  const int tour = static_cast<int>(group_.servers().size()) - 1;
  CheckServes(tour * kYieldLimit + kSteadyTime);
  CheckChanges(tour);
}

void SickMembers::RunBouts(Duration longest, int most_changes) {
  // A member reports the longest delay of the last second, so shorter pauses join two bouts.
  constexpr Duration kShortestBout = seconds(2);
  const Duration span = kYieldLimit + kSteadyTime;
  Duration at{0};
  for (bool sick = true; at < span; sick = !sick) {
    world_.loop.After(at, [this, server = leader_, sick] { ward_.SetSick(*server, sick); });
    at += kShortestBout + Duration(random_.Uniform((longest - kShortestBout).count()));
  }
  CheckServes(span);
  CheckChanges(most_changes);
}

// RaftStreams reports any message of a copy that is delivered.
void SickMembers::RunCopies() {
  for (const auto& original : group_.servers()) {
    const auto number = static_cast<int>(kFirstDiskCopy + original->endpoint());
    copies_.push_back(std::make_unique<SimServer>(world_, original->identity().kind, number));
    const absl::Status copied = copies_.back()->machine().disk.CopyFrom(original->machine().disk);
    KDB_CHECK(copied.ok(), "{}", copied.ToString());
  }
  for (const auto& copy : copies_) {
    copy->Start();
    Pass(seconds(2));
    CheckLevels();
    if (!CrashLeader()) return;
  }
  Pass(kRerouteTime);
  CheckSteady();
}

// Each leader stays down until its successor has served, so proxies must find another member.
void SickMembers::RunWithoutMeta() {
  for (const auto& server : meta_.servers()) server->Stop(End::kPowerOff);
  for (const End how : {End::kKill, End::kPowerOff, End::kStop}) {
    SimServer* crashed = leader_;
    world_.loop.After(Duration(random_.Uniform(Duration(seconds(2)).count())),
                      [crashed, how] { crashed->Stop(how); });
    CheckServes(2 * kServicePeriod);
    crashed->Start();
    Pass(kRerouteTime);
  }
  for (const auto& server : meta_.servers()) server->Start();
}

void SickMembers::CheckSteady() {
  const raft::Term term = term_;
  CheckServes(kSteadyTime);
  if (NewestTerm() == term) return;
  world_.Problem(fmt::format("{} terms pass while the fault lasts", NewestTerm() - term));
}

void SickMembers::CheckServes(Duration span) {
  const auto successes = [this] {
    std::vector<uint64_t> counts;
    for (const auto& client : clients_) counts.push_back(client->successes());
    if (options_.in_meta) counts.push_back(meta_writes_);
    return counts;
  };
  const size_t first = log_.calls().size();
  for (Duration passed{0}; passed < span; passed += kServicePeriod) {
    const std::vector<uint64_t> before = successes();
    Pass(kServicePeriod);
    if (std::ranges::equal(before, successes(), std::less())) continue;
    world_.Problem("a client is not served while the fault lasts");
  }
  for (size_t i = first; i < log_.calls().size(); ++i) {
    const Call& call = log_.calls()[i];
    if (!call.answered || call.outcome == Outcome::kDone || call.refused) continue;
    return world_.Problem(fmt::format("call #{} fails while the fault lasts", i));
  }
}

void SickMembers::CheckNamed() {
  // The leader gets no reports across a cut.
  if (options_.ailment == Ailment::kDeaf || options_.ailment == Ailment::kMute) return;
  SimMember& leader = *leader_->member();
  const raft::RaftStatus status = leader.node().Status();
  for (const raft::ProgressStatus& peer : status.progress) {
    const SimServer& server = *world_.HostAt(leader.group().Member(peer.id)->address());
    const bool named = peer.vitals.sickness != raft::Sickness::kNone;
    if (named == ward_.IsSick(server)) continue;
    world_.Problem(
        fmt::format("status wrongly calls {} {}", server.name(), named ? "sick" : "healthy"));
  }
}

void SickMembers::CheckChanges(int most) {
  if (changes_ <= most) return;
  world_.Problem(fmt::format("the leader changes {} times, not at most {}", changes_, most));
}

void SickMembers::CheckLevels() {
  for (const auto& server : group_.servers()) {
    if (server->member()->group().OtherLevels().lowest >= server->KnownLevel()) continue;
    world_.Problem(fmt::format("{} believes the feature version of a copy", server->name()));
  }
}

bool SickMembers::CrashLeader() {
  const Duration began = world_.loop.Now();
  leader_->Stop(End::kKill);
  leader_->Start();
  const bool elected = Await([this, term = term_] { return term_ > term; }, kSlowElectionLimit);
  world_.trace.Note("gray", "the election took {:.1f} s", Seconds(world_.loop.Now() - began));
  return world_.Require(elected, "no leader is elected while the fault lasts");
}

SimServer& SickMembers::AnyFollower() {
  const auto& servers = group_.servers();
  SimServer& drawn = *servers[random_.Uniform(servers.size() - 1)];
  return &drawn == leader_ ? *servers.back() : drawn;
}

raft::Term SickMembers::NewestTerm() const {
  raft::Term newest = 0;
  for (const auto& server : group_.servers()) newest = std::max(newest, TermAt(*server));
  return newest;
}

bool SickMembers::Await(const std::function<bool()>& done, Duration limit) {
  for (Duration passed{0}; passed < limit && !done(); passed += kLookAtLeaderEvery) {
    if (options_.in_meta && world_.loop.Now() >= next_meta_write_) WriteToMeta();
    world_.loop.RunFor(kLookAtLeaderEvery);
    Look();
  }
  return done();
}

void SickMembers::Pass(Duration span) {
  Await([] { return false; }, span);
}

void SickMembers::Look() {
  SimServer* leader = group_.leader();
  if (leader == nullptr || TermAt(*leader) <= term_) return;
  ++changes_;
  if (ward_.IsSick(*leader)) ++sick_winners_;
  if (options_.course == Course::kFollows) {
    ward_.SetSick(*leader_, false);
    ward_.SetSick(*leader, true);
  }
  leader_ = leader;
  term_ = TermAt(*leader);
}

// This call goes through the log, and changes nothing.
void SickMembers::WriteToMeta() {
  next_meta_write_ = world_.loop.Now() + kWriteToMetaEvery;
  metapb::UncordonRequest request;
  request.set_gid(1);
  request.set_member(1);
  CallMeta(
      world_, kDesk, world_.meta_seeds,
      [request](auto& meta, SteadyTime deadline) { return meta.Uncordon(request, deadline); },
      [this](const absl::Status& status) { meta_writes_ += status.ok() ? 1 : 0; });
}

}  // namespace kdb::sim

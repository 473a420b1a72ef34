#include "pkg/testing/sim/rescue/rescuer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"
#include "pkg/testing/lockstep_executor.h"
#include "pkg/testing/rocks/stepped_engine.h"
#include "pkg/testing/sim/rescue/scribe.h"
#include "pkg/testing/sim/rescue/tool_cluster.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kProxyReportEvery{500};
constexpr uint64_t kLongestRerunGapMs = 600;
constexpr uint64_t kMostCallsBeforeKill = 40;
// After so many failures in a healthy cluster, a person stops waiting for a survivor.
constexpr int kFailuresBeforeGivingUp = 3;

}  // namespace

struct Rescuer::Process {
  Process(World& world, const Clock& clock, uint64_t calls, ToolCluster::OnSurvey on_survey)
      : cluster(world, clock, calls, std::move(on_survey)),
        turns(world.loop.NewExecutor("rescuer")),
        thread(*turns, clock) {}
  ~Process() { cluster.Kill(); }

  ToolCluster cluster;
  MemoryFileSystem scratch;
  absl::Status result;
  const std::unique_ptr<testing::SimExecutor> turns;
  testing::LockstepExecutor thread;  // it stops first
};

Rescuer::Rescuer(World& world, Cluster& cluster, const std::deque<Loss>& losses,
                 backup::Repository* repository, Cases& cases)
    : world_(world),
      cluster_(cluster),
      losses_(losses),
      repository_(repository),
      cases_(cases),
      random_(world.loop.random().Next()),
      overlaps_(random_.OneIn(3)),
      one_target_each_(random_.OneIn(2)),
      skips_waits_(!random_.OneIn(8)),
      clock_(world.loop, kEpochMs) {}

Rescuer::~Rescuer() = default;

bool Rescuer::idle() const {
  return !processes_[0] && !processes_[1] && std::ranges::none_of(losses_, &Loss::NeedsRescue);
}

void Rescuer::Look() {
  FollowCatalog();
  if (world_.loop.Now() >= next_report_) ReportProxies();
  for (std::unique_ptr<Process>& process : processes_) {
    if (process != nullptr && process->thread.idle()) {
      OnExit(std::exchange(process, nullptr)->result);
    }
  }
  if (world_.loop.Now() < next_start_) return;
  next_start_ = world_.loop.Now() + std::chrono::milliseconds(random_.Uniform(kLongestRerunGapMs));
  if (std::ranges::none_of(losses_, &Loss::NeedsRescue)) return;
  if (processes_[0] == nullptr) {
    processes_[0] = Start();
  } else if (processes_[1] == nullptr && overlaps_ && !healed_) {
    ++cases_["runs of the tool beside another"];
    processes_[1] = Start();
  }
}

void Rescuer::FollowCatalog() {
  const catalog::Catalog& catalog = world_.catalog;
  if (std::exchange(abandoned_, catalog.abandoned_size()) != catalog.abandoned_size()) {
    planned_at_.reset();
  }
  if (!planned_at_ && catalog.rescue().move() >= catalog.rescue().abandoned_at()) {
    planned_at_ = world_.loop.Now();
  }
}

void Rescuer::ReportProxies() {
  next_report_ = world_.loop.Now() + kProxyReportEvery;
  for (const auto& proxy : cluster_.proxies()) {
    if (!proxy->running()) continue;
    metapb::ReportProxyRequest report;
    report.set_proxy(ProcessOf(*proxy));
    report.set_runs_rounds(true);
    report.set_known_apply_level(kv::kApplyLevel);
    report.set_catalog_version(proxy->catalog_version());
    // The next report follows soon, so the outcome does not matter.
    CallMeta(
        world_, proxy->endpoint(), world_.meta_seeds,
        [report](auto& meta, SteadyTime) {
          metapb::ReportProxyReply reply;
          return meta.ReportProxy(report, &reply);
        },
        [](const absl::Status&) {});
  }
}

// A new leader of meta listens for 12 s, and remembers a dead proxy for 30 s. Under faults hardly
// any rescue would get further, so most runs skip these waits when nothing could come of them.
void Rescuer::OnSurvey(rescuepb::SurveyReply& survey) {
  std::set<std::string> running;
  for (const auto& proxy : cluster_.proxies()) {
    if (proxy->running()) running.insert(ProcessOf(*proxy));
  }
  std::set<std::string> heard;
  for (const rescuepb::ProxyState& proxy : survey.proxies()) heard.insert(proxy.proxy());
  if (skips_waits_) {
    auto& proxies = *survey.mutable_proxies();
    const auto dead = [&](const auto& proxy) { return !running.contains(proxy.proxy()); };
    proxies.erase(std::remove_if(proxies.begin(), proxies.end(), dead), proxies.end());
    if (std::ranges::includes(heard, running)) survey.set_heard_all_proxies(true);
  }
  const catalog::Rescue& rescue = survey.catalog().rescue();
  if (!survey.heard_all_proxies() || rescue.move() >= rescue.abandoned_at()) return;
  if (heard_proxies_) {
    std::erase_if(heard, [this](const auto& name) { return !heard_proxies_->contains(name); });
  }
  heard_proxies_ = std::move(heard);
}

// The spare groups follow the scenario's. One is used up when it is lost, or has ended a rescue.
backup::RescueOptions Rescuer::Options() const {
  backup::RescueOptions options{
      .lost = {}, .accept_empty = accept_empty_, .choose_again = choose_again_};
  std::set<uint64_t> used;
  for (const Loss& loss : losses_) {
    if (loss.NeedsRescue()) options.lost.push_back(loss.gid());
    if (loss.NeedsRescue() || world_.IsRetired(loss.gid())) used.insert(loss.gid());
  }
  std::ranges::sort(options.lost);
  for (const catalog::Rescue& rescue : world_.catalog.rescues()) {
    for (const catalog::LostGroup& lost : rescue.groups()) used.insert(lost.to());
  }
  // A rescue that has begun keeps its targets, and takes further groups into the same one.
  std::set<uint64_t> begun;
  for (const catalog::LostGroup& lost : world_.catalog.rescue().groups()) {
    if (!used.contains(lost.to())) begun.insert(lost.to());
  }
  const size_t wanted = !begun.empty() ? begun.size() : one_target_each_ ? options.lost.size() : 1;
  auto gid = static_cast<uint64_t>(world_.scenario.shards);
  while (++gid < cluster_.groups().size() && options.targets.size() < wanted) {
    if (!used.contains(gid)) options.targets[gid] = cluster_.groups()[gid]->birthplaces();
  }
  return options;
}

std::unique_ptr<Rescuer::Process> Rescuer::Start() {
  const bool dies = !healed_ && random_.OneIn(2);
  auto process = std::make_unique<Process>(
      world_, clock_, dies ? 1 + random_.Uniform(kMostCallsBeforeKill) : UINT64_MAX,
      [this](rescuepb::SurveyReply& survey) { OnSurvey(survey); });
  backup::RescueOptions options = Options();
  world_.trace.Note("rescue", "starts for groups {}", fmt::join(options.lost, ","));
  process->thread.Post([this, &run = *process, options = std::move(options)] {
    auto open = [&](const std::string& dir) -> absl::StatusOr<std::unique_ptr<storage::Engine>> {
      if (world_.scenario.engine == EngineKind::kMemory) {
        return storage::OpenMemoryEngine(run.scratch, dir);
      }
      return rocks::OpenSteppedEngine(run.scratch, dir, clock_);
    };
    const backup::ReplayOptions replay{.fs = run.scratch,
                                       .dir = "/scratch",
                                       .open_engine = open,
                                       .compare_hashes = true,
                                       .logger = world_.trace.LoggerOf("rescue")};
    const absl::StatusOr<catalog::Rescue> report = backup::RunRescue(
        {run.cluster.servers(), run.cluster, repository_, clock_, replay}, options);
    if (report.ok()) world_.trace.Note("rescue", "{}", rescue::FormatRescue(*report));
    run.result = report.status();
  });
  return process;
}

void Rescuer::OnExit(const absl::Status& status) {
  world_.trace.Note("rescue", "ends: {}", status.ToString());
  if (absl::IsCancelled(status)) ++cases_["runs of the tool killed"];
  if (absl::IsInternal(status) || absl::IsDataLoss(status) || absl::IsUnimplemented(status)) {
    world_.Problem(fmt::format("the rescue fails: {}", status.ToString()));
  }
  if (status.ok()) return;
  const bool hopeless = (healed_ && ++failures_ >= kFailuresBeforeGivingUp) ||
                        !std::ranges::all_of(losses_, &Loss::has_survivor);
  const std::string message(status.message());
  accept_empty_ |= hopeless && message.find("--empty") != message.npos;
  choose_again_ |= hopeless && message.find("--choose-again") != message.npos;
}

}  // namespace kdb::sim

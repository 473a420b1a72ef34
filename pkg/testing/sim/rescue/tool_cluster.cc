#include "pkg/testing/sim/rescue/tool_cluster.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/server/copies/copy_source.h"
#include "pkg/testing/sim/server_call.h"

namespace kdb::sim {
namespace {

using StateAnswer = Answer<absl::StatusOr<rescuepb::ServerState>>;

constexpr std::chrono::seconds kToolCallLimit{1};
constexpr std::chrono::milliseconds kToolMetaLimit{2200};
constexpr int kToolMetaTries = 4;
constexpr std::chrono::milliseconds kToolPause{100};
// A router answers by its own deadline.
constexpr std::chrono::seconds kToolOpLimit{12};
constexpr uint64_t kToolCallsPerLoss = 30;

absl::Status ToolIsKilled() { return absl::CancelledError("killed"); }

absl::StatusOr<rescuepb::ServerState> StateOf(SimServer& server) {
  if (server.identity().kind != datadir::ServerKind::kKv) {
    return absl::UnimplementedError("this is no kv server");
  }
  return server::CopySource(server.machine().disk.files(), kDataDir,
                            raftnode::DiskLimits().warn_percent)
      .Inspect(server.identity(), server.kv() == nullptr ? nullptr : &server.kv()->replica());
}

// The member needs a moment to apply what it knew to be committed.
void AnswerWhenFenced(World& world, SimServer& server, const StateAnswer& answer, int looks) {
  const bool runs = server.fenced() && server.kv() != nullptr;
  if (runs && server.kv()->replica().Started().ok()) return answer(StateOf(server));
  if (!runs || looks == 0) return answer(absl::UnavailableError("the member is starting"));
  world.loop.After(kToolPause, [&world, &server, answer, looks] {
    AnswerWhenFenced(world, server, answer, looks - 1);
  });
}

}  // namespace

ToolCluster::ToolCluster(World& world, const Clock& clock, uint64_t calls, OnSurvey on_survey)
    : world_(world),
      clock_(clock),
      calls_left_(calls),
      on_survey_(std::move(on_survey)),
      servers_(world, kRescuer, clock),
      executor_(world.loop.NewExecutor("rescue")),
      links_(world, kRescuer, *executor_, StreamLinks::User::kProxy),
      imports_(links_, *executor_, clock, Random(world.loop.random().Next())),
      router_({}, links_, *executor_, clock, Random(world.loop.random().Next()), metrics_),
      messenger_(router_, *executor_) {}

void ToolCluster::Kill() {
  killed_ = true;
  servers_.Cancel();
}

void ToolCluster::Count() {
  if (--calls_left_ == 0) Kill();
}

template <typename Reply>
absl::StatusOr<Reply> ToolCluster::Await(const Pending<Reply>& call, SteadyTime deadline) {
  if (killed_) return ToolIsKilled();
  return call.WaitUntil(deadline).value_or(absl::DeadlineExceededError("no answer"));
}

absl::Status ToolCluster::AskMeta(const MetaCall& call) {
  for (int i = 0; i < kToolMetaTries && !killed_; ++i) {
    // Shared with answers that come after the wait.
    const auto left = std::make_shared<size_t>(world_.meta_seeds.size());
    const kdb::Outcome<absl::Status> verdict;
    CallMeta(world_, kRescuer, world_.meta_seeds, call, [verdict, left](const absl::Status& got) {
      if (*left == 0) return;
      *left = MayRepeat(got) ? *left - 1 : 0;
      if (*left == 0) verdict.Set(got);
    });
    Count();
    if (killed_) break;
    const std::optional<absl::Status> status = verdict.WaitUntil(clock_.Now() + kToolMetaLimit);
    if (status.has_value() && !MayRepeat(*status)) return *status;
    KDB_RETURN_IF_ERROR(servers_.Pause(kToolPause));
  }
  return killed_ ? ToolIsKilled() : absl::UnavailableError("meta does not answer");
}

void ToolCluster::Follow(const catalog::Catalog& catalog) {
  const auto table = shard::SlotTable::Build(catalog).value();
  imports_.SetCatalog(table);
  router_.SetCatalog(table);
}

absl::StatusOr<rescuepb::SurveyReply> ToolCluster::Survey() {
  const auto reply = std::make_shared<rescuepb::SurveyReply>();
  KDB_RETURN_IF_ERROR(AskMeta([reply](meta::Operations& meta, SteadyTime deadline) {
    rescuepb::SurveyReply own;
    KDB_RETURN_IF_ERROR(meta.SurveyRescue({}, deadline, &own));
    *reply = std::move(own);
    return absl::OkStatus();
  }));
  Follow(reply->catalog());
  on_survey_(*reply);
  return *reply;
}

absl::StatusOr<rescuepb::StepReply> ToolCluster::Step(const catalog::RescueStep& step) {
  rescuepb::StepRequest request;
  *request.mutable_step() = step;
  const auto reply = std::make_shared<rescuepb::StepReply>();
  const absl::Status status = AskMeta([request, reply](auto& meta, SteadyTime deadline) {
    rescuepb::StepReply own;
    KDB_RETURN_IF_ERROR(meta.StepRescue(request, deadline, &own));
    *reply = std::move(own);
    return absl::OkStatus();
  });
  world_.trace.Note("rescue", "{:.300}: {}", step.ShortDebugString(), status.ToString());
  KDB_RETURN_IF_ERROR(status);
  Follow(reply->catalog());
  return *reply;
}

absl::Status ToolCluster::Join(uint64_t gid, const std::vector<std::string>& addresses) {
  metapb::JoinRequest request;
  request.set_gid(gid);
  request.mutable_addresses()->Assign(addresses.begin(), addresses.end());
  return AskMeta([request](auto& meta, SteadyTime until) { return meta.Join(request, until); });
}

template <typename Serve>
ToolCluster::Pending<rescuepb::ServerState> ToolCluster::AskServer(const std::string& address,
                                                                   Serve serve) {
  Pending<rescuepb::ServerState> call;
  if (killed_) return call;
  CallServer<absl::StatusOr<rescuepb::ServerState>>(
      world_, kRescuer, address, std::move(serve),
      [call](auto state) { call.Set(std::move(state)); }, kToolCallsPerLoss);
  return call;
}

backup::Servers::Replies<rescuepb::ServerState> ToolCluster::AwaitAll(
    const std::vector<Pending<rescuepb::ServerState>>& calls) {
  Count();
  const SteadyTime deadline = clock_.Now() + kToolCallLimit;
  backup::Servers::Replies<rescuepb::ServerState> replies;
  for (const auto& call : calls) replies.push_back(Await(call, deadline));
  return replies;
}

backup::Servers::Replies<rescuepb::ServerState> ToolCluster::Inspect(
    const std::vector<std::string>& addresses) {
  std::vector<Pending<rescuepb::ServerState>> calls;
  for (const std::string& address : addresses) {
    calls.push_back(AskServer(
        address, [](SimServer& server, const StateAnswer& answer) { answer(StateOf(server)); }));
  }
  return AwaitAll(calls);
}

backup::Servers::Replies<rescuepb::ServerState> ToolCluster::Fence(
    const backup::Servers::Calls<rescuepb::FenceRequest>& calls) {
  constexpr int kLooks = 8;
  std::vector<Pending<rescuepb::ServerState>> pending;
  for (const auto& call : calls) {
    auto serve = [&world = world_, request = call.request](SimServer& server,
                                                           const StateAnswer& answer) {
      const absl::Status meant = server::CopySource::CheckFence(request, server.identity());
      if (!meant.ok()) return answer(meant);
      server.Fence();
      AnswerWhenFenced(world, server, answer, kLooks);
    };
    pending.push_back(AskServer(call.address, serve));
  }
  return AwaitAll(pending);
}

absl::StatusOr<std::string> ToolCluster::SendLoanOp(uint64_t gid, const wire::LoanOp& op) {
  if (killed_) return ToolIsKilled();
  const Pending<std::string> call;
  messenger_.Send(gid, op, [call](const absl::StatusOr<wire::LoanAnswer>& answer) {
    if (!answer.ok()) return call.Set(absl::UnavailableError(answer.status().message()));
    call.Set(wire::EncodeLoanMessage(*answer));
  });
  Count();
  return Await(call, clock_.Now() + kToolOpLimit);
}

absl::Status ToolCluster::Send(uint64_t gid, const wire::Import& import) {
  if (killed_) return ToolIsKilled();
  imports_.Send(gid, import,
                [call = importing_.emplace_back()](auto answer) { call.Set(std::move(answer)); });
  Count();
  return absl::OkStatus();
}

absl::Status ToolCluster::Drain() {
  absl::Status first;
  for (const auto& call : std::exchange(importing_, {})) {
    const auto answer = Await(call, clock_.Now() + kToolOpLimit);
    first.Update(answer.status());
    if (answer.ok()) last_answer_ms_ = answer->log_time_ms;
  }
  return first;
}

}  // namespace kdb::sim

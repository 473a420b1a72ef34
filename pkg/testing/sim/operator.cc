#include "pkg/testing/sim/operator.h"

#include <fmt/format.h>

#include <utility>

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kRepeatEvery{1000};
constexpr const char* kStepNames[] = {"register", "join", "move"};

template <typename Request>
Request For(const GroupPlan& plan) {
  Request request;
  request.set_gid(plan.gid);
  request.mutable_addresses()->Assign(plan.addresses.begin(), plan.addresses.end());
  return request;
}

}  // namespace

Operator::Operator(World& world, GroupPlan plan) : world_(world), plan_(std::move(plan)) {
  Repeat();
}

void Operator::Repeat() {
  // Where slots move, a repeated call would take them back.
  if (stopped_ || (step_ == kSteps && world_.scenario.moves)) return;
  Ask();
  world_.loop.After(kRepeatEvery, [this] { Repeat(); });
}

void Operator::Ask() {
  const Step step =
      step_ < kSteps ? step_ : static_cast<Step>(world_.loop.random().Uniform(kSteps));
  auto call = [this, step] {
    CallMeta(world_, kDesk, world_.meta_seeds, CallOf(step),
             [this, step](const absl::Status& status) { OnAnswer(step, status); });
  };
  call();
  // Somebody else wants the same at the same time.
  if (world_.loop.random().OneIn(4)) {
    world_.loop.After(std::chrono::microseconds(world_.loop.random().Uniform(20'000)), call);
  }
}

MetaCall Operator::CallOf(Step step) const {
  switch (step) {
    case kRegister:
      return [request = For<metapb::RegisterRequest>(plan_)](auto& meta, SteadyTime deadline) {
        return meta.Register(request, deadline);
      };
    case kJoin:
      return [request = For<metapb::JoinRequest>(plan_)](auto& meta, SteadyTime deadline) {
        return meta.Join(request, deadline);
      };
    default:
      metapb::MoveRequest request;
      request.set_gid(plan_.gid);
      for (uint32_t slot = plan_.first_slot; slot < plan_.end_slot; ++slot) {
        request.add_slots(slot);
      }
      return [request](auto& meta, SteadyTime deadline) { return meta.Move(request, deadline); };
  }
}

void Operator::OnAnswer(Step step, const absl::Status& status) {
  if (stopped_) return;
  if (!status.ok() && !MayRepeat(status)) {
    world_.Problem(fmt::format("meta refuses to {} group {}: {}", kStepNames[step], plan_.gid,
                               status.ToString()));
  }
  if (!status.ok()) return;
  ++done_;
  if (step != step_) return;
  step_ = static_cast<Step>(step + 1);
  if (step_ == kMove && plan_.first_slot == plan_.end_slot) step_ = kSteps;
  world_.trace.Note("operator", "group {}: {} is done", plan_.gid, kStepNames[step]);
  if (step_ < kSteps) Ask();
}

}  // namespace kdb::sim

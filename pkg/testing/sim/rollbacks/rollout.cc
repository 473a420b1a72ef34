#include "pkg/testing/sim/rollbacks/rollout.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kdb::sim {

bool Rollout::IsInCatalog(const SimServer& server) const {
  const auto has_server = [&server](const catalog::Group& group) {
    return std::ranges::any_of(group.members(), [&server](const catalog::Member& member) {
      return member.uuid() == server.identity().uuid;
    });
  };
  return has_server(world_.catalog.meta()) ||
         std::ranges::any_of(world_.catalog.groups(), has_server);
}

void Rollout::UpdateHoldout() {
  if (complete_ || (holdout_ != nullptr && IsInCatalog(*holdout_))) return;
  std::vector<SimServer*> old = cluster_.servers();
  std::erase_if(old, [this](const SimServer* server) {
    return server->release() == Release::kCurrent || !IsInCatalog(*server);
  });
  if (old.empty()) return Complete();
  holdout_ = old[random_.Uniform(old.size())];
  world_.trace.Note("rollout", "{} is the holdout", holdout_->name());
}

void Rollout::Step() {
  UpdateHoldout();
  SimServer& server = *cluster_.servers()[random_.Uniform(cluster_.servers().size())];
  if (complete_ || &server == holdout_) return;
  if (server.release() == Release::kPrevious) return server.Install(Release::kCurrent);
  // Rollbacks are rarer, so that whole groups are new at times.
  if (!random_.OneIn(2)) return;
  server.Install(Release::kPrevious);
  if (server.member() != nullptr) ++rollbacks_;
}

void Rollout::UpgradeAllButHoldout() {
  for (SimServer* server : cluster_.servers()) {
    if (server != holdout_) server->Install(Release::kCurrent);
  }
}

void Rollout::StopHoldout() {
  if (complete_) return;
  stopped_ = holdout_;
  stopped_->Dismantle();
}

void Rollout::Complete() {
  if (std::exchange(complete_, true)) return;
  holdout_ = nullptr;
  UpgradeAllButHoldout();
  if (stopped_ == nullptr) return;
  const auto& birth = stopped_->identity().birth;
  if (!birth.has_value() || !world_.IsRetired(birth->gid())) stopped_->Return();
}

}  // namespace kdb::sim

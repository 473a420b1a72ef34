// A cluster whose servers run the release of their image.
#pragma once

#include <gmock/gmock.h>

#include <algorithm>
#include <set>
#include <string>

#include "operator/controller/bad_days_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::controller {

class UpgradeFixture : public BadDaysFixture {
 protected:
  static constexpr char kOld[] = "old:0.9.0";
  static constexpr char kPrevious[] = "previous:0.10.0";
  static constexpr char kNew[] = "new:0.11.0";
  static constexpr shard::FeatureVersions kBelowFloor{.meta = 7, .groups = 14, .release = "0.9.0"};

  // An image's name decides its release, whatever the tag says.
  static shard::FeatureVersions ReleaseOf(const std::string& image) {
    if (image.starts_with("old")) return kBelowFloor;
    return image.starts_with("previous") ? shard::kFloor : shard::kFinalized;
  }

  // Servers refuse newer data, and a new server stays out among old ones.
  UpgradeFixture() {
    on_start_ = [this](Json& pod) {
      const std::string name = kube::NameOf(pod);
      if (!servers_.servers.contains(AddressOf(name))) return;
      const auto release = ReleaseOf(kube::TextAt(pod, "/spec/containers/0/image"));
      ServerIn(name).set_known_apply_level(name.starts_with("my-meta") ? release.meta
                                                                       : release.groups);
      if (release.meta < servers_.meta_level) CrashServer(pod);
      if (shard::IsFinalized(release.meta) && RunsOldServer()) FailProbe(pod);
    };
  }

  void StartWith(const std::string& image, uint32_t meta_level) {
    servers_.meta_level = meta_level;
    Start(Json{{"image", image}, {"tls", {{"cluster", false}, {"clients", "Disabled"}}}}.dump());
  }
  void SetImage(const std::string& image) { PatchSpec(Json{{"image", image}}.dump()); }
  // Meta's leader runs `release`.
  void Report(metapb::UpgradeStatus::State state, const std::string& text = "",
              const shard::FeatureVersions& release = shard::kFinalized) {
    servers_.upgrade.emplace().set_state(state);
    servers_.upgrade->set_text(text);
    servers_.upgrade->set_target_level(release.meta);
  }
  Json Shown(const char* field) { return Status()["upgrade"][field]; }

  // Returns the images of all pods and templates.
  std::set<std::string> Images() {
    std::set<std::string> images;
    for (const kube::Kind& kind :
         {kube::kPod, kube::kStatefulSet, kube::kDeployment, kube::kJob, kube::kCronJob}) {
      for (const std::string& name : api_.NamesOf(kind)) {
        const Json fields = Get(kind, name).flatten();
        for (const auto& [path, value] : fields.items()) {
          if (path.ends_with("/containers/0/image")) images.insert(value.get<std::string>());
        }
      }
    }
    return images;
  }

 private:
  bool RunsOldServer() {
    return std::ranges::any_of(api_.NamesOf(kube::kPod), [&](const std::string& name) {
      return !name.starts_with("my-proxy") &&
             kube::TextAt(Get(kube::kPod, name), "/spec/containers/0/image").starts_with("old");
    });
  }
};

}  // namespace kdb::controller

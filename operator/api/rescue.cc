#include "operator/api/rescue.h"

#include <fmt/format.h>

#include <vector>

#include "absl/strings/str_split.h"

namespace kdb::api {

std::string WithoutTimes(const std::string& token) {
  std::vector<std::string> parts = absl::StrSplit(token, "-g");
  for (size_t i = 1; i < parts.size(); ++i) parts[i] = parts[i].substr(0, parts[i].find('w'));
  return fmt::format("{}", fmt::join(parts, "-g"));
}

Rescue ParseRescue(const kube::Json& spec) {
  Rescue rescue;
  for (const kube::Json& gid : kube::PartAt(spec, "/rescue/groups")) {
    rescue.groups.insert(kube::At<uint64_t>(gid, "", 0));
  }
  rescue.token = kube::TextAt(spec, "/rescue/acceptDataLoss");
  const auto has_token = [&](const char* field) {
    return !rescue.token.empty() &&
           WithoutTimes(kube::TextAt(spec, field)) == WithoutTimes(rescue.token);
  };
  rescue.accept_empty = has_token("/rescue/acceptEmptySlots");
  rescue.choose_again = has_token("/rescue/chooseAgain");
  rescue.pods = ParseBackupPods(kube::PartAt(spec, "/backup"));
  return rescue;
}

}  // namespace kdb::api

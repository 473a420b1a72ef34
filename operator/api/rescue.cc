#include "operator/api/rescue.h"

namespace kdb::api {

Rescue ParseRescue(const kube::Json& spec) {
  Rescue rescue;
  for (const kube::Json& gid : kube::PartAt(spec, "/rescue/groups")) {
    rescue.groups.insert(kube::At<uint64_t>(gid, "", 0));
  }
  rescue.token = kube::TextAt(spec, "/rescue/acceptDataLoss");
  const auto has_token = [&](const char* field) {
    return !rescue.token.empty() && kube::TextAt(spec, field) == rescue.token;
  };
  rescue.accept_empty = has_token("/rescue/acceptEmptySlots");
  rescue.choose_again = has_token("/rescue/chooseAgain");
  rescue.pods = ParseBackupPods(kube::PartAt(spec, "/backup"));
  return rescue;
}

}  // namespace kdb::api

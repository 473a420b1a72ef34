// A cluster with spec.import, and the Job's pod as the operator sees it.
#pragma once

#include <chrono>
#include <string>

#include "operator/controller/backup_fixture_test.h"
#include "operator/resources/backup.h"
#include "pkg/acl/user.h"

namespace kdb::controller {

class ImportTest : public BackupFixture {
 protected:
  static constexpr char kJob[] = "my-import";
  static constexpr char kSource[] = R"({"import": {"from": "redis://old:6379"}})";

  void Change(const std::string& spec) {
    PatchSpec(spec);
    Rounds(2);
  }
  void SetStep(const char* step) { Change(Json{{"import", {{"step", step}}}}.dump()); }
  void RunImport() {
    Start();
    Change(kSource);
    RunPod();
  }
  void RunPod() {
    pod_ = StartJobPod(kJob);
    Patch(kube::kPod, pod_, Json::parse(R"({"status": {"podIP": "10.9.9.9",
        "containerStatuses": [{"name": "backup", "state": {"running": {"startedAt": "now"}}}]}})"));
  }
  void Report(const char* phase, int lag = 0, int seconds = 5) {
    servers_.metrics["10.9.9.9:9080"] = fmt::format(
        "kdb_import_phase{{phase=\"connecting\"}} 0\nkdb_import_phase{{phase=\"{}\"}} 1\n"
        "kdb_import_lag_bytes {}\nkdb_import_lag_seconds 2.6\nkdb_import_progress_ratio 0.4\n"
        "kdb_import_remaining_seconds -1\n",
        phase, lag);
    PassAfter(std::chrono::seconds(seconds));
  }
  void End(bool succeeded, const std::string& report) {
    EndJobPod(pod_, succeeded, report);
    EndJob(kJob, succeeded);
    Pass();
  }
  std::string Word() {
    return kube::AnnotationOf(Get(kube::kPod, pod_), resources::kImportStepAnnotation);
  }
  std::string Phase() { return StatusText("/import/phase"); }
  void EndBesideSidecar(int code, const char* report) {
    Json patch = Json::parse(R"({"status": {"containerStatuses": [
        {"name": "backup"}, {"name": "mesh", "state": {"running": {"startedAt": "now"}}}]}})");
    patch["status"]["containerStatuses"][0]["state"]["terminated"] = {{"exitCode", code},
                                                                      {"message", report}};
    Patch(kube::kPod, pod_, patch);
    Rounds(2);
  }
  void RedefineDefault(const char* rules) {
    servers_.catalog.clear_users();
    catalog::User& user = *servers_.catalog.add_users();
    user.set_name("default");
    user.set_rules(acl::User::Parse(rules, acl::Source::kStored).value().Text());
    Rounds(3);
  }
  // Returns "SECRET/KEY" of the password for the proxies.
  std::string Login() {
    const Json pod = PodTemplate(kube::kJob, kJob);
    for (const Json& each : kube::PartAt(pod, "/spec/containers/0/env")) {
      if (kube::TextAt(each, "/name") != "KDB_PASSWORD") continue;
      const Json& source = kube::PartAt(each, "/valueFrom/secretKeyRef");
      return kube::TextAt(source, "/name") + "/" + kube::TextAt(source, "/key");
    }
    return "";
  }

  std::string pod_;
};

}  // namespace kdb::controller

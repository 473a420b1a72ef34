// A cluster with backups, and the Jobs as Kubernetes would run them.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "operator/controller/tls_fixture_test.h"

namespace kdb::controller {

class BackupFixture : public TlsFixture {
 protected:
  BackupFixture() {
    // Only tests with TLS follow the pods' processes, by Install and Round.
    servers_.admits = [this, checked = servers_.admits](const std::string& address,
                                                        const tls::Pem& caller) {
      return processes_.empty() || checked(address, caller);
    };
    WriteSecret("s3", {{"AWS_ACCESS_KEY_ID", "id"}, {"AWS_SECRET_ACCESS_KEY", "secret"}});
  }

  // A spec whose field "backup" or "restore" has a store, and these settings.
  static std::string WithStore(const char* field, const std::string& settings = "{}") {
    Json spec;
    spec[field]["store"] = {{"url", "s3://b/p"}, {"credentialsSecretName", "s3"}};
    spec[field].merge_patch(Json::parse(settings));
    return spec.dump();
  }
  std::string Ago(int64_t seconds) const { return Timestamp((Now() - seconds) * 1000); }
  std::string StatusText(const char* pointer) { return kube::TextAt(Status(), pointer); }
  Json PodTemplate(const kube::Kind& kind, const std::string& name) {
    Json spec = Get(kind, name)["spec"];
    return kind == kube::kCronJob ? spec["jobTemplate"]["spec"]["template"] : spec["template"];
  }
  std::vector<std::string> Arguments(const kube::Kind& kind, const std::string& name) {
    return PodTemplate(kind, name)["spec"]["containers"][0]["args"].get<std::vector<std::string>>();
  }
  std::string Variable(const kube::Kind& kind, const std::string& name, const char* variable) {
    const Json pod = PodTemplate(kind, name);
    for (const Json& each : kube::PartAt(pod, "/spec/containers/0/env")) {
      if (kube::TextAt(each, "/name") == variable) return kube::TextAt(each, "/value");
    }
    return "";
  }

  // Returns the name of the Job that the CronJob makes.
  std::string Fire(const std::string& cron) {
    Json job = Get(kube::kCronJob, cron)["spec"]["jobTemplate"];
    std::string name = fmt::format("{}-{}", cron, ++started_);
    job["metadata"].update({{"name", name}, {"namespace", "shop"}, {"creationTimestamp", Ago(0)}});
    EXPECT_TRUE(api_.Create(kube::kJob, job).ok());
    return name;
  }
  // Returns the pod's name.
  std::string StartJobPod(const std::string& job, const std::string& phase = "Running") {
    Json pod = PodTemplate(kube::kJob, job);
    std::string name = fmt::format("{}-p{}", job, ++started_);
    pod["metadata"].update({{"name", name}, {"namespace", "shop"}, {"creationTimestamp", Ago(0)}});
    const Json owner{{"name", job}, {"uid", kube::UidOf(Get(kube::kJob, job))}};
    pod["metadata"]["ownerReferences"] = Json::array({owner});
    pod["status"]["phase"] = phase;
    EXPECT_TRUE(api_.Create(kube::kPod, pod).ok());
    return name;
  }
  void EndJobPod(const std::string& pod, bool succeeded, const std::string& message) {
    Json container{{"name", "backup"}};
    container["state"]["terminated"] = {{"exitCode", succeeded ? 0 : 1}, {"message", message}};
    Patch(kube::kPod, pod,
          {{"status",
            {{"phase", succeeded ? "Succeeded" : "Failed"},
             {"containerStatuses", Json::array({container})}}}});
  }
  void EndJob(const std::string& job, bool succeeded, const std::string& reason = "") {
    const Json condition{{"type", succeeded ? "Complete" : "Failed"},
                         {"status", "True"},
                         {"reason", reason},
                         {"message", reason},
                         {"lastTransitionTime", Ago(0)}};
    Patch(kube::kJob, job, {{"status", {{"conditions", Json::array({condition})}}}});
  }
  // The Job runs for a second, and the operator sees its end.
  void Succeed(const std::string& job) {
    clock_.now += std::chrono::seconds(1);
    const Json report{{"backup", "b1"}, {"time", Ago(0)}, {"bytes", 7},
                      {"from", Ago(0)}, {"to", Ago(0)},   {"warnings", ""}};
    EndJobPod(StartJobPod(job), true, report.dump() + "\n");
    EndJob(job, true);
    Pass();
  }
  void FailWith(const std::string& job, const std::string& message) {
    clock_.now += std::chrono::seconds(1);
    EndJobPod(StartJobPod(job), false, message);
    EndJob(job, false, "BackoffLimitExceeded");
    Pass();
  }

 private:
  int started_ = 0;
};

}  // namespace kdb::controller

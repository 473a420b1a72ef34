// A cluster whose pods load their certificates, and refuse each other as real ones would.
#pragma once

#include <gmock/gmock.h>

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "operator/controller/bad_days_fixture_test.h"
#include "operator/resources/names.h"
#include "operator/resources/objects.h"
#include "operator/tasks/certificates.h"

namespace kdb::controller {

class TlsFixture : public BadDaysFixture {
 protected:
  static constexpr char kUsualTls[] = R"({"image": "eraftkdb/eraftkdb:latest"})";

  // What a pod's process runs with.
  struct Process {
    std::string uid;
    std::set<std::string> flags;
    api::TlsStep step = api::TlsStep::kOff;
    tls::Pem cluster;
    tls::Pem clients;
  };

  TlsFixture() {
    servers_.admits = [this](const std::string& address, const tls::Pem& caller) {
      const auto server = processes_.find(address.substr(0, address.find('.')));
      return server != processes_.end() && Connects(caller, server->second);
    };
  }

  void Install(const std::string& more = "{}") {
    Json spec = Json::parse(kUsualTls);
    spec.merge_patch(Json::parse(more));
    CreateCluster(spec.dump());
    Finish();
  }
  void Round() {
    PassAfter(std::chrono::seconds(5));
    StartPods();
  }
  void StartPods() {
    RunPods();
    MountSecrets();
    if (stays_connected_) ExpectConnected();
  }
  bool IsFinished() {
    const Json status = Status();
    const std::string rotation = kube::TextAt(status, "/tls/rotation");
    return Condition("Progressing") == "False Done" &&
           (rotation.empty() || rotation == "WaitingForClients");
  }
  // With `restarts`, every pass is made by a new operator.
  void Finish(bool restarts = false) {
    for (int i = 0; i < 120; ++i) {
      if (restarts) Restart();
      Round();
      if (IsFinished()) return;
    }
    FAIL() << Message("Progressing") << "; " << Message("Secure");
  }

  int64_t Now() const { return clock_.WallMillis() / 1000; }
  resources::Files FilesOf(const std::string& secret) {
    return resources::FilesOf(api_.Get(kube::kSecret, "shop", secret).value_or(Json()));
  }
  std::string File(const std::string& name) {
    return tasks::FileOf(FilesOf("my-certificates"), name);
  }
  void WriteSecret(const std::string& name, const resources::Files& files) {
    Json secret{{"metadata", {{"name", name}, {"namespace", "shop"}}}};
    for (const auto& [key, text] : files) secret["data"][key] = absl::Base64Escape(text);
    if (Has(kube::kSecret, name)) return Patch(kube::kSecret, name, secret);
    ASSERT_TRUE(api_.Create(kube::kSecret, secret).ok());
  }
  static std::vector<tls::CertificateInfo> Describe(const std::string& pem) {
    return tls::DescribeCertificates(pem).value_or(std::vector<tls::CertificateInfo>());
  }
  std::string RotationStep() {
    const Json status = Status();
    return kube::TextAt(status, "/tls/rotation");
  }

  std::map<std::string, Process> processes_;  // by pod
  std::set<std::string> slow_kubelets_;       // these pods keep their old files
  std::map<std::string, int> starts_;         // by pod
  bool stays_connected_ = true;

 private:
  bool Trusts(const tls::Pem& verifier, const tls::Pem& peer) {
    const auto [known, fresh] =
        trusts_.try_emplace({Now() / 86400, peer.certificate + verifier.authorities}, false);
    if (fresh) {
      known->second =
          tls::Context::Load({peer.certificate, peer.key, verifier.authorities}, {}, Now()).ok();
    }
    return known->second;
  }
  // An empty caller dials plain.
  bool Connects(const tls::Pem& caller, const Process& server) {
    if (caller == tls::Pem()) return server.step != api::TlsStep::kRequire;
    return server.step != api::TlsStep::kOff && Trusts(server.cluster, caller) &&
           Trusts(caller, server.cluster);
  }
  void ExpectConnected() {
    for (const auto& [from, caller] : processes_) {
      for (const auto& [to, server] : processes_) {
        if (to.starts_with("my-proxy")) continue;
        const bool dials = caller.step >= api::TlsStep::kDial;
        ASSERT_TRUE(Connects(dials ? caller.cluster : tls::Pem(), server)) << from << " to " << to;
      }
    }
  }

  void Load(const Json& pod, Process& process) {
    for (const Json& volume : pod["spec"]["volumes"]) {
      const std::string name = volume["name"];
      if (!name.starts_with("kdb-tls-")) continue;
      const resources::Files files = FilesOf(volume["secret"]["secretName"]);
      if (files.empty()) continue;
      resources::Files mounted;
      for (const Json& item : volume["secret"]["items"]) {
        mounted[item["path"].get<std::string>()] = files.at(item["key"].get<std::string>());
      }
      tls::Pem& pem = name == "kdb-tls-clients" ? process.clients : process.cluster;
      pem.certificate = mounted["tls.crt"];
      pem.key = mounted["tls.key"];
      pem.authorities = mounted["ca.crt"];
    }
  }
  void Report(const std::string& pod, const Process& process) {
    tasks::LoadedCertificates loaded;
    for (const auto& one : Describe(process.cluster.certificate)) loaded.own = one.fingerprint;
    for (const auto& one : Describe(process.clients.certificate)) {
      loaded.for_clients = one.fingerprint;
    }
    for (const auto& one : Describe(process.cluster.authorities)) {
      loaded.authorities.insert(one.fingerprint);
    }
    if (pod.starts_with("my-proxy")) {
      Patch(kube::kPod, pod, {{"status", {{"podIP", pod}}}});
      servers_.proxies[pod + ":9080"] = loaded;
      return;
    }
    shardpb::TlsStatus& status = *ServerIn(pod).mutable_tls();
    status.Clear();
    status.set_mode(resources::StepName(process.step));
    status.set_fingerprint(loaded.own);
    for (const std::string& one : loaded.authorities) status.add_ca_fingerprints(one);
  }
  void MountSecrets() {
    std::erase_if(processes_, [&](const auto& entry) { return !Has(kube::kPod, entry.first); });
    for (const std::string& name : api_.NamesOf(kube::kPod)) {
      const Json pod = Get(kube::kPod, name);
      if (resources::IsOfBackups(pod) || resources::IsPlaceholder(pod)) continue;
      Process& process = processes_[name];
      const Process before = process;
      if (process.uid != kube::UidOf(pod)) {
        process = {};
        process.uid = kube::UidOf(pod);
        process.flags = pod["spec"]["containers"][0]["args"].get<std::set<std::string>>();
        if (process.flags.contains("--tls=accept")) process.step = api::TlsStep::kAccept;
        if (process.flags.contains("--tls=dial")) process.step = api::TlsStep::kDial;
        if (process.flags.contains("--tls=require")) process.step = api::TlsStep::kRequire;
        ++starts_[name];
      } else if (slow_kubelets_.contains(name)) {
        continue;
      }
      Load(pod, process);
      if (before.uid != process.uid || before.cluster != process.cluster ||
          before.clients != process.clients) {
        Report(name, process);
      }
    }
  }

  std::map<std::pair<int64_t, std::string>, bool> trusts_;
};

}  // namespace kdb::controller

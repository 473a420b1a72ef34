#include "pkg/ctl/recover/recover.h"

#include <fmt/format.h>

#include <cstdio>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>

#include "absl/functional/function_ref.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/ctl/recover/recovery_checks.h"
#include "pkg/ctl/recover/recovery_report.h"
#include "pkg/ctl/recover/recovery_survey.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/shard/rescues.h"
#include "proto/recovery.grpc.pb.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::milliseconds kRecoveryPause{200};
constexpr std::chrono::milliseconds kRecoveryCall = RecoverySurvey::kCallTimeout;

class MetaRecovery {
 public:
  MetaRecovery(const ClusterOptions& options, const RecoverArgs& args)
      : options_(options),
        args_(args),
        admin_(options.tls),
        survey_(admin_, options.cluster_id),
        meta_("recover", args.meta.size(), options.tls) {}

  absl::Status Run() {
    KDB_RETURN_IF_ERROR(Repeat([&] { return survey_.Start(args_.kv); }, options_.connect));
    if (!args_.moved) {
      KDB_RETURN_IF_ERROR(Repeat([&] { return survey_.CheckIsNoClone(args_.kv); }));
    }
    absl::StatusOr<std::vector<NewMetaServer>> servers = IdentifyNewServers();
    const auto recovered = [&] {
      return servers.ok() && IsRecoveredOn(survey_.catalog(), *servers);
    };
    if (recovered()) return FinishEarlierRun();
    KDB_RETURN_IF_ERROR(CheckOldServers());
    const auto identify = [&] {
      if (!servers.ok()) servers = IdentifyNewServers();
      return servers.status();
    };
    KDB_RETURN_IF_ERROR(Repeat(identify, options_.connect));
    recoverypb::RecoverRequest plan;
    KDB_RETURN_IF_ERROR(Repeat([&]() -> absl::Status {
      absl::Status asked = survey_.AskGroups(args_.lost);
      // The catalog of an interrupted run may reach the kv servers only now.
      if (recovered()) return absl::OkStatus();
      KDB_RETURN_IF_ERROR(asked);
      KDB_ASSIGN_OR_RETURN(const std::set<uint64_t> lost,
                           GroupsToAbandon(survey_.catalog(), args_.lost, survey_.answers()));
      KDB_ASSIGN_OR_RETURN(plan, PlanRecovery(survey_.catalog(), survey_.groups(), lost));
      return absl::OkStatus();
    }));
    if (recovered()) return FinishEarlierRun();
    KDB_RETURN_IF_ERROR(CheckOldServers());  // the catalog may be a newer one by now
    KDB_ASSIGN_OR_RETURN(const catalog::BirthCertificate birth,
                         SuccessorOf(survey_.catalog(), *servers));
    KDB_RETURN_IF_ERROR(Repeat([&] { return CheckNewReleases(); }));
    Print(DescribeRecovery(plan, birth, survey_.groups(), survey_.servers(), options_.output));
    if (!args_.accept_data_loss) {
      return absl::FailedPreconditionError(
          "nothing was changed. If the old meta servers are gone for good, repeat this command "
          "with --accept-data-loss");
    }
    KDB_RETURN_IF_ERROR(Found(birth, *servers));
    recoverypb::RecoverReply reply;
    KDB_RETURN_IF_ERROR(Repeat([&] {
      return rpc::AskLeader(args_.meta, [&](const std::string& address, std::string* hint) {
        return CallRecover(address, plan, &reply, hint);
      });
    }));
    return Finish(reply.catalog_version(), plan.catalog());
  }

 private:
  static void Print(const std::string& text) {
    fmt::print("{}", text);
    std::fflush(stdout);
  }

  absl::Status Repeat(absl::FunctionRef<absl::Status()> step) const {
    return Repeat(step, options_.timeout);
  }

  // Repeats `step` while it is UNAVAILABLE or one of its calls times out, until `limit`.
  static absl::Status Repeat(absl::FunctionRef<absl::Status()> step,
                             std::chrono::milliseconds limit) {
    const auto deadline = std::chrono::steady_clock::now() + limit;
    for (;; std::this_thread::sleep_for(kRecoveryPause)) {
      absl::Status status = step();
      const bool may_pass = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
      if (!may_pass || std::chrono::steady_clock::now() >= deadline) return status;
    }
  }

  absl::StatusOr<std::vector<NewMetaServer>> IdentifyNewServers() {
    std::vector<NewMetaServer> servers;
    const auto replies = admin_.Identify(args_.meta, kRecoveryCall);
    for (size_t i = 0; i < replies.size(); ++i) {
      if (!replies[i].ok()) {
        return WithContext("every server in --meta must run", replies[i].status());
      }
      servers.push_back({args_.meta[i], *replies[i]});
    }
    return servers;
  }

  // An older leader would accept a finalized catalog, and lower its feature version.
  absl::Status CheckNewReleases() {
    const auto replies = admin_.Status(args_.meta, kRecoveryCall);
    for (size_t i = 0; i < replies.size(); ++i) {
      KDB_RETURN_IF_ERROR(WithContext("every server in --meta must run", replies[i].status()));
      KDB_RETURN_IF_ERROR(CheckMetaRelease(survey_.catalog(), args_.meta[i], *replies[i]));
    }
    return absl::OkStatus();
  }

  absl::Status FinishEarlierRun() {
    KDB_RETURN_IF_ERROR(Repeat([&] {
      for (const auto& reply : admin_.Status(args_.meta, kRecoveryCall)) {
        if (reply.ok() && reply->role() == "leader") return absl::OkStatus();
      }
      return absl::UnavailableError(
          "meta was recovered on these servers, but has no leader: see their logs. To recover it "
          "again, start all of them on empty directories");
    }));
    return Finish(survey_.catalog().version(), survey_.catalog());
  }

  absl::Status CheckOldServers() {
    return CheckMetaIsLost(survey_.catalog().meta(),
                           admin_.Status(rpc::MetaServersOf(survey_.catalog()), kRecoveryCall));
  }

  absl::Status CallRecover(const std::string& address, const recoverypb::RecoverRequest& request,
                           recoverypb::RecoverReply* reply, std::string* leader_hint) {
    rpc::CallContext context(calls_, kRecoveryCall);
    const grpc::Status status = meta_.To(address)->stub->Recover(&context, request, reply);
    *leader_hint = rpc::LeaderHint(context);
    return rpc::FromServer(address, status);
  }

  absl::Status Found(const catalog::BirthCertificate& birth,
                     const std::vector<NewMetaServer>& servers) {
    std::vector<std::string> born, empty;
    for (const NewMetaServer& server : servers) {
      (server.identity.cluster_id().empty() ? empty : born).push_back(server.address);
    }
    // If a server has another certificate, the empty ones stay empty.
    for (const auto& reply : admin_.AcceptBirth(born, birth, options_.timeout)) {
      if (reply.ok()) continue;
      return WithContext("name the same servers as before, or start all on empty directories",
                         reply.status());
    }
    for (const auto& reply : admin_.AcceptBirth(empty, birth, options_.timeout)) {
      KDB_RETURN_IF_ERROR(reply.status());
    }
    return absl::OkStatus();
  }

  // Waits for the kv servers that have answered before. They find meta by themselves, or never.
  absl::Status Finish(uint64_t version, const catalog::Catalog& recovered) {
    std::set<std::string> waiting;
    for (const auto& [gid, addresses] : survey_.servers()) {
      if (shard::IsAbandoned(recovered, gid)) continue;  // they may be stopped at any time
      waiting.insert(addresses.begin(), addresses.end());
    }
    const absl::Status reached = Repeat([&] {
      std::erase_if(waiting, [&](const std::string& address) {
        const absl::StatusOr<catalog::Catalog> cached = admin_.Query(address, kRecoveryCall);
        return cached.ok() && cached->version() >= version;
      });
      if (waiting.empty()) return absl::OkStatus();
      return absl::UnavailableError(fmt::format(
          "meta is recovered, but the kv servers at {} do not have its catalog yet. If meta has "
          "new addresses, restart them and the proxies one at a time with the new --meta",
          fmt::join(waiting, ",")));
    });
    KDB_RETURN_IF_ERROR(reached);
    Print(Outcome(recovered));
    return absl::OkStatus();
  }

  std::string Outcome(const catalog::Catalog& recovered) const {
    const bool json = options_.output == Output::kJson;
    if (AbandonedGroups(recovered).empty()) {
      return json ? "{\"ok\": true}\n" : "OK: meta is recovered\n";
    }
    const auto [explanation, next] = StepAfterRecovery(recovered, args_.meta);
    if (json) return nlohmann::json{{"ok", true}, {"next", next}}.dump() + "\n";
    return fmt::format(
        "OK: meta is recovered\nThe abandoned groups' slots are still down. {}:\n{}\n", explanation,
        next);
  }

  const ClusterOptions& options_;
  const RecoverArgs& args_;
  rpc::AdminClient admin_;
  RecoverySurvey survey_;
  rpc::CallGroup calls_;
  rpc::Connections<recoverypb::Recovery> meta_;
};

}  // namespace

absl::Status Recover(const ClusterOptions& options, const RecoverArgs& args) {
  return MetaRecovery(options, args).Run();
}

}  // namespace kdb::ctl

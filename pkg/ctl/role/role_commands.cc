#include "pkg/ctl/role/role_commands.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/base/wrong_call.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/role/role_view.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/cluster_role.h"

namespace kdb::ctl {
namespace {

using catalog::Standby;

constexpr std::chrono::milliseconds kRolePoll{200};

bool MetaMayReturn(const absl::Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error);
}

// An archiver whose first backup has just ended reports within this time.
constexpr std::chrono::seconds kFirstReportWithin{10};

bool LacksArchiver(const absl::Status& error) {
  return absl::IsFailedPrecondition(error) &&
         absl::StrContains(error.message(), "needs a running archiver");
}

absl::StatusOr<catalog::Catalog> TakeRoleStep(rpc::MetaClient& meta, const catalog::RoleStep& step,
                                              std::chrono::milliseconds timeout) {
  absl::StatusOr<catalog::Catalog> catalog = meta.ChangeRole(step, timeout);
  if (MetaMayReturn(catalog.status())) {
    return WithContext("the outcome is not known; repeat the command, or see kdbctl status",
                       catalog.status());
  }
  return catalog;
}

std::string DemotedText(const catalog::Catalog& catalog) {
  const catalog::Demotion& demotion = catalog.demotion();
  std::string next = fmt::format("run kdbctl promote on cluster {}", demotion.successor());
  if (demotion.successor().empty()) {
    // Later points can lack writes after a quorum-loss recovery.
    next = "restore that point into a new cluster with kdb-backup restore --at " +
           rescue::FormatTime(demotion.final_ms());
  } else if (demotion.fenced()) {
    next = fmt::format("cluster {} was promoted by force, so export the writes that it lacks",
                       demotion.successor());
  }
  return fmt::format("cluster {} is demoted; its final recovery point is {}\nnext: {}\n",
                     catalog.cluster_id(), rescue::FormatTime(demotion.final_ms()), next);
}

// People copy this number between two clusters, so it ends in two check digits.
uint64_t NumberOfDemotion(uint64_t index) { return index * 100 + index % 97; }

absl::Status RefuseUnsafeUndo(const catalog::Demotion& demotion) {
  if (demotion.successor().empty()) {
    return absl::FailedPreconditionError(
        "a cluster that was restored from the final recovery point may already serve; nothing was "
        "changed. If you are sure that none does, add --accept-two-primaries");
  }
  return absl::FailedPreconditionError(fmt::format(
      "the successor {0} may already serve; nothing was changed. Name its meta servers "
      "with --successor-meta, so that it gives up this demotion. If you cannot "
      "reach them from here, run `kdbctl promote --cancel --demotion {1} --cluster {0}` "
      "there. After that, or if the successor is gone for good, use --accept-two-primaries",
      demotion.successor(), NumberOfDemotion(demotion.index())));
}

std::string PromotionWait(const metapb::ListMovesReply& listing) {
  if (!HasReplayer(listing)) {
    return "waiting for the replayer, which does not report to meta: start kdb-backup standby";
  }
  const metapb::StandbyProgress& report = listing.standby();
  const Standby& standby = listing.catalog().standby();
  std::string text = "waiting for the replayer";
  if (standby.promotion() == Standby::PLANNED && standby.point_ms() == 0) {
    text = fmt::format("waiting for the final recovery point of kdbctl demote --successor {}",
                       listing.catalog().cluster_id());
  }
  if (!report.activity().empty()) text += "; replayer: " + Printable(report.activity());
  if (!report.problem().empty()) text += "; problem: " + Printable(report.problem());
  return text;
}

std::string StepsAfterPromotion(const Standby& standby) {
  if (standby.promotion() == Standby::DRILL) {
    return "start a proxy, and check the data. Then delete this cluster, unless it replaces a "
           "demoted primary: in that case, start its archiver";
  }
  std::string steps = "start its proxies and its archiver, and point the clients at it";
  if (standby.promotion() != Standby::FORCED) return steps;
  return fmt::format("{}. Keep clients away from cluster {}: the fence may not have reached it",
                     steps, standby.primary());
}

}  // namespace

RoleCommands::RoleCommands(const ClusterOptions& options, RoleArgs args, Terminal& terminal)
    : options_(options),
      args_(std::move(args)),
      terminal_(terminal),
      meta_(options.ForMeta(), Random(SystemSeed())) {}

absl::Status RoleCommands::Demote() {
  std::string successor;
  if (args_.successor) {
    KDB_ASSIGN_OR_RETURN(successor, AsWrongCall(shard::ParseClusterId(*args_.successor)));
  }
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog before, ReadCatalog());
  KDB_RETURN_IF_ERROR(ConfirmDemotion(before, successor));
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog logged, LogDemotion(successor));
  const auto check = [&](const metapb::ListMovesReply& now) -> absl::StatusOr<std::string> {
    const catalog::Demotion& demotion = now.catalog().demotion();
    if (!now.catalog().has_demotion() || demotion.index() != logged.demotion().index()) {
      return absl::AbortedError("another command has undone the demotion");
    }
    if (demotion.final_ms() != 0) return std::string();
    return std::string(
        "waiting for the final recovery point, which needs the archiver, a backup, and a leader in "
        "every group");
  };
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog after,
                       Await("the cluster stays demoted; kdbctl demote --undo reopens it", check));
  Print(after, DemotedText(after));
  return absl::OkStatus();
}

absl::Status RoleCommands::ConfirmDemotion(const catalog::Catalog& catalog,
                                           const std::string& successor) {
  if (args_.yes || catalog.has_demotion()) return absl::OkStatus();
  const std::string effect = fmt::format(
      "after a demotion, cluster {} refuses all reads and writes, and only {} can take over",
      catalog.cluster_id(), successor.empty() ? "a restore" : "the standby " + successor);
  if (terminal_.CanAsk()) return Confirm(effect + ". Demote the cluster?");
  return absl::FailedPreconditionError(
      effect + "; nothing was changed. If you want that, repeat the command with --yes");
}

absl::StatusOr<catalog::Catalog> RoleCommands::LogDemotion(const std::string& successor) {
  catalog::RoleStep step;
  step.mutable_demote()->set_successor(successor);
  const SteadyTime began = terminal_.Now();
  const auto may_pass = [&](const absl::Status& error) {
    const auto waited = terminal_.Now() - began;
    if (waited >= args_.limit.value_or(kHearArchiver)) return false;
    return absl::IsDeadlineExceeded(error) || (LacksArchiver(error) && waited < kFirstReportWithin);
  };
  absl::StatusOr<catalog::Catalog> catalog = TakeRoleStep(meta_, step, options_.timeout);
  for (bool is_first = true; may_pass(catalog.status()); is_first = false) {
    if (is_first) terminal_.PrintError("waiting for meta's leader to hear from the archiver\n");
    if (!terminal_.Pause(kRolePoll)) return absl::CancelledError("interrupted; see kdbctl status");
    catalog = TakeRoleStep(meta_, step, options_.timeout);
  }
  return catalog;
}

absl::Status RoleCommands::UndoDemotion() {
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog before, ReadCatalog());
  if (!before.has_demotion()) {
    Print(before, fmt::format("cluster {} is not demoted\n", before.cluster_id()));
    return absl::OkStatus();
  }
  if (args_.accept_two_primaries) {
    KDB_RETURN_IF_ERROR(Confirm(fmt::format(
        "If another cluster has taken over, both accept writes, and nothing can merge them. "
        "Reopen cluster {}?",
        before.cluster_id())));
  } else if (before.demotion().successor().empty() || args_.successor_meta.empty()) {
    return RefuseUnsafeUndo(before.demotion());
  } else {
    KDB_RETURN_IF_ERROR(
        WithContext("the cluster stays demoted, because of the successor", Renounce(before)));
  }
  catalog::RoleStep step;
  step.mutable_reopen()->set_demotion(before.demotion().index());
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog after, TakeRoleStep(meta_, step, options_.timeout));
  Print(after, fmt::format("the demotion is undone: cluster {} serves clients again\n",
                           after.cluster_id()));
  return absl::OkStatus();
}

// The successor's log orders this step against a promotion, so only one of them succeeds.
absl::Status RoleCommands::Renounce(const catalog::Catalog& primary) {
  rpc::MetaClient successor(
      {.seeds = args_.successor_meta, .connect = options_.connect, .tls = args_.successor_tls},
      Random(SystemSeed()));
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, successor.Query(options_.timeout));
  const std::string& id = reply.catalog().cluster_id();
  if (id != primary.demotion().successor()) {
    return absl::FailedPreconditionError(
        fmt::format("--successor-meta names the servers of cluster {}, not those of {}", id,
                    primary.demotion().successor()));
  }
  successor.Learn(rpc::MetaServersOf(reply.catalog()), id);
  catalog::RoleStep step;
  step.mutable_renounce()->set_primary(primary.cluster_id());
  step.mutable_renounce()->set_demotion(primary.demotion().index());
  return TakeRoleStep(successor, step, options_.timeout).status();
}

absl::Status RoleCommands::Promote() {
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog before, ReadCatalog());
  KDB_RETURN_IF_ERROR(RequestPromotion(before).status());
  const auto check = [this](const metapb::ListMovesReply& now) -> absl::StatusOr<std::string> {
    const Standby& standby = now.catalog().standby();
    // A planned promotion may be overtaken by a forced one, but a drill stands for neither.
    if (standby.promotion() == Standby::NONE ||
        (standby.promotion() == Standby::DRILL) != args_.drill) {
      return absl::AbortedError("another command has withdrawn or changed the promotion");
    }
    return standby.promoted() ? "" : PromotionWait(now);
  };
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog after,
                       Await("the request stays; kdbctl promote --cancel withdraws it", check));
  Print(after, fmt::format("cluster {} is promoted ({}); it has the state of {}\nnext: {}\n",
                           after.cluster_id(), PromotionName(after.standby().promotion()),
                           rescue::FormatTime(after.standby().point_ms()),
                           StepsAfterPromotion(after.standby())));
  return absl::OkStatus();
}

absl::StatusOr<catalog::Catalog> RoleCommands::RequestPromotion(const catalog::Catalog& catalog) {
  const Standby& standby = catalog.standby();
  const bool fixed = standby.point_ms() != 0;
  if (fixed && (standby.promotion() == Standby::DRILL) == args_.drill) return catalog;
  catalog::RoleStep step;
  step.mutable_promote()->set_promotion(Standby::PLANNED);
  step.mutable_promote()->set_allow_stale(args_.allow_stale);
  std::string question;
  if (args_.drill) {
    step.mutable_promote()->set_promotion(Standby::DRILL);
    question = "A drill uses this standby up: it can never follow or succeed cluster {} again.";
  } else if (args_.accept_data_loss) {
    step.mutable_promote()->set_promotion(Standby::FORCED);
    question =
        "The writes after the newest recovery point are lost, and cluster {} may go on serving: "
        "cut its clients off first.";
  }
  if (!question.empty() && catalog.has_standby() && !fixed) {
    KDB_RETURN_IF_ERROR(Confirm(fmt::format(fmt::runtime(question), standby.primary()) +
                                fmt::format(" Promote cluster {}?", catalog.cluster_id())));
  }
  return TakeRoleStep(meta_, step, options_.timeout);
}

absl::Status RoleCommands::CancelPromotion() {
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog before, ReadCatalog());
  catalog::RoleStep step;
  std::string renounced;
  if (args_.demotion != 0) {
    const uint64_t index = args_.demotion / 100;
    if (NumberOfDemotion(index) != args_.demotion || index == 0) {
      return AsWrongCall(
          absl::InvalidArgumentError("--demotion is mistyped: copy the number that kdbctl demote "
                                     "--undo prints on the primary"));
    }
    step.mutable_renounce()->set_primary(before.standby().primary());
    step.mutable_renounce()->set_demotion(index);
    KDB_RETURN_IF_ERROR(TakeRoleStep(meta_, step, options_.timeout).status());
    renounced = fmt::format(", and never uses demotion {} of cluster {}", args_.demotion,
                            before.standby().primary());
  }
  step.mutable_promote()->set_promotion(Standby::NONE);
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog after, TakeRoleStep(meta_, step, options_.timeout));
  Print(after, fmt::format("no promotion is requested: cluster {} stays a standby{}\n",
                           after.cluster_id(), renounced));
  return absl::OkStatus();
}

absl::StatusOr<catalog::Catalog> RoleCommands::ReadCatalog() {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta_.Query(options_.timeout));
  meta_.Learn(rpc::MetaServersOf(reply.catalog()), reply.catalog().cluster_id());
  KDB_ASSIGN_OR_RETURN(const metapb::ListMovesReply listing, meta_.ListMoves(options_.timeout));
  return listing.catalog();
}

absl::Status RoleCommands::Confirm(std::string_view question) {
  if (args_.yes || terminal_.MayProceed(question)) return absl::OkStatus();
  return absl::CancelledError("nothing was changed");
}

absl::StatusOr<catalog::Catalog> RoleCommands::Await(std::string_view stays, Check check) {
  std::string printed;
  do {
    const absl::StatusOr<metapb::ListMovesReply> listing = meta_.ListMoves(options_.timeout);
    if (!listing.ok() && !MetaMayReturn(listing.status())) {
      return WithContext(std::string(stays), listing.status());
    }
    std::string waiting = "waiting for meta, which does not answer";
    if (listing.ok()) {
      KDB_ASSIGN_OR_RETURN(waiting, check(*listing));
      if (waiting.empty()) return listing->catalog();
    }
    if (args_.limit && terminal_.Now() - began_ >= *args_.limit) {
      return absl::DeadlineExceededError(fmt::format("still {}; {}", waiting, stays));
    }
    if (std::exchange(printed, waiting) != waiting) terminal_.PrintError(waiting + "\n");
  } while (terminal_.Pause(kRolePoll));
  return absl::CancelledError(fmt::format("interrupted, but {}", stays));
}

void RoleCommands::Print(const catalog::Catalog& catalog, const std::string& text) {
  if (options_.output == Output::kText) return terminal_.Print(text);
  nlohmann::json json = RoleJson({.catalog = catalog});
  json.update({{"ok", true}, {"cluster", catalog.cluster_id()}, {"message", Trim(text)}});
  terminal_.Print(json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
}

}  // namespace kdb::ctl

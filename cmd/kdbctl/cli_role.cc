// The command lines of kdbctl demote and kdbctl promote.
#include "cmd/kdbctl/cli.h"
#include "cmd/kdbctl/validators.h"
#include "pkg/base/status.h"

namespace kdb {

void Cli::AddDemote(CLI::App& app) {
  CLI::App* demote = Command(
      app, "demote",
      "Stop serving clients, so that another cluster can take over without loss. The command "
      "waits until the archiver has stored a final recovery point",
      [this] { return undo_role_ ? UndoDemotion() : Roles().Demote(); });
  AddClusterOption(*demote);
  CLI::Option* undo = demote->add_flag("--undo", undo_role_, "Serve clients again");
  demote
      ->add_option_function<std::string>(
          "--successor", [this](const std::string& id) { role_.successor = id; },
          "Id of the one standby that may take over; omitted: only a restore may")
      ->excludes(undo);
  CLI::Option* successor_meta =
      demote
          ->add_option("--successor-meta", role_.successor_meta,
                       "Meta servers of the successor, comma-separated. The successor first "
                       "records that it will never use this demotion")
          ->delimiter(',')
          ->transform(kAddresses)
          ->needs(undo);
  demote
      ->add_option("--successor-tls-dir", successor_tls_dir_,
                   "Like --tls-dir, for the successor's meta servers (default: --tls-dir)")
      ->needs(successor_meta);
  demote
      ->add_flag("--accept-two-primaries", role_.accept_two_primaries,
                 "Undo the demotion, although another cluster may already serve")
      ->needs(undo)
      ->excludes(successor_meta);
  demote->add_flag("-y,--yes", role_.yes,
                   "Confirm without the question at a terminal. A script needs it to demote");
}

void Cli::AddPromote(CLI::App& app) {
  CLI::App* promote = Command(
      app, "promote",
      "Make a standby an ordinary cluster. Without flags, the command waits for the primary's "
      "demotion, and loses nothing",
      [this] { return undo_role_ ? Roles().CancelPromotion() : Roles().Promote(); });
  AddClusterOption(*promote);
  CLI::Option* forced = promote->add_flag(
      "--accept-data-loss", role_.accept_data_loss,
      "Take the newest recovery point now, and fence the primary through its store if possible");
  CLI::Option* drill =
      promote
          ->add_flag("--drill", role_.drill,
                     "Take the newest recovery point now, and leave the primary alone. The "
                     "cluster can never be a standby again")
          ->excludes(forced);
  CLI::Option* stale = promote->add_flag(
      "--allow-stale", role_.allow_stale,
      "Accept an older state of groups that did not answer the primary's archiver");
  CLI::Option* cancel =
      promote
          ->add_flag("--cancel", undo_role_,
                     "Withdraw a promotion that has not fixed its recovery point yet")
          ->excludes(forced, drill, stale);
  promote
      ->add_option("--demotion", role_.demotion,
                   "Also give up this demotion of the primary, so that it can be undone. A refused "
                   "demote --undo prints the number, and the successor's id for --cluster")
      ->check(CLI::PositiveNumber)
      ->needs(cancel, promote->get_option("--cluster"));
  promote->add_flag("-y,--yes", role_.yes, "Confirm without the question at a terminal");
}

ctl::RoleCommands Cli::Roles() {
  if (timeout_->count() > 0) role_.limit = std::chrono::seconds(timeout_s_);
  return {ClusterOptions(), role_, terminal_};
}

absl::Status Cli::UndoDemotion() {
  role_.successor_tls = cluster_policy_;
  if (!successor_tls_dir_.empty()) {
    KDB_ASSIGN_OR_RETURN(role_.successor_tls, LoadClusterTls(successor_tls_dir_));
  }
  return Roles().UndoDemotion();
}

}  // namespace kdb

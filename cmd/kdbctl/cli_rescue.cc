// kdbctl's commands for a lost majority: recover for meta, and rescue for shard groups.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "cmd/kdbctl/cli.h"
#include "cmd/kdbctl/validators.h"
#include "pkg/base/status.h"
#include "pkg/config/values.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/recover/recover.h"

namespace kdb {
namespace {

constexpr char kRescueProgram[] = "kdb-backup";
constexpr char kRescueHelp[] = R"(Arguments:
  GID[,GID...]                The groups that lost their quorum
  --to GID=HOST:PORT,...      A new group for their slots: an unused id, and kv servers on empty
                              directories. Give one for all lost groups, or one for each
  --store STORE               The backup store, used if its data is newer than the survivors'
  --scratch DIR               Directory with room for the lost groups' data
  --accept-data-loss          Carry out the plan, and abandon the lost groups permanently
  --whole-until GID=TIME,...  Limit the loss: refuse a copy that lacks writes from before TIME.
                              Copy this option from the plan
  --empty                     Give up the keys of slots that have no surviving copy
  --from HOST:PORT,DIR,...    Survivors that run at a new address, and data directories of stopped
                              members, which are only read
  --choose-again              Choose another copy, if the copy of an earlier run is gone

First try to start the missing members, which loses nothing. On Kubernetes, follow the KDBCluster's
Ready condition instead. To resume a recovery, repeat the command; there is no timeout.
"kdb-backup rescue --help" lists the options for cloud stores. See docs/disaster-recovery.md.)";

// Replaces this process, so that signals and the exit code are those of the rescue. It returns only
// if that fails.
absl::Status BecomeRescueProgram(std::vector<std::string> words) {
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);  // the program would inherit the blocked signals
  std::string tried = fmt::format("{}/{}", OwnDirectory(), kRescueProgram);
  ::execv(tried.c_str(), argv.data());
  if (errno == ENOENT) {
    tried = kRescueProgram;
    ::execvp(kRescueProgram, argv.data());
  }
  const int error = errno;
  if (error != ENOENT) {
    return absl::FailedPreconditionError(
        fmt::format("cannot run {}: {}", tried, std::system_category().message(error)));
  }
  return absl::NotFoundError(
      fmt::format("kdbctl rescue needs the program {}, which is neither in {} nor in PATH. The "
                  "Debian package and the image have it; in a clone, run make build",
                  kRescueProgram, OwnDirectory()));
}

}  // namespace

void Cli::AddRecover(CLI::App& app) {
  CLI::App* recover = Command(app, "recover",
                              "Rebuild a lost meta group from the kv servers' catalog. Without "
                              "--accept-data-loss, this command only prints the plan",
                              [this] { return Recover(); });
  AddClusterOption(*recover);
  // KDB_META does not count here: it may be one name for several servers.
  recover
      ->add_option("--meta", servers_,
                   "All new meta servers, comma-separated. They must run on empty directories")
      ->required()
      ->transform(kAddresses);
  recover
      ->add_option("--kv", kv_servers_,
                   "Some kv servers, comma-separated; kdbctl finds the others through them")
      ->required()
      ->transform(kAddresses);
  lost_groups_ =
      recover->add_option("--lost", groups_,
                          "Shard groups that also lost their quorum, as in 1,2. These groups are "
                          "abandoned permanently, and kdbctl rescue must follow");
  recover->add_flag("--moved", moved_,
                    "The kv servers have new addresses, and their old machines are gone for good. "
                    "On copied disks, this would stop the original cluster");
  recover->add_flag("--accept-data-loss", accept_data_loss_,
                    "Carry out the plan. Changes of users and groups that reached no kv server are "
                    "lost; keys are not, unless --lost names their group");
}

absl::Status Cli::Recover() const {
  ctl::RecoverArgs args{.meta = config::SplitList(servers_),
                        .kv = config::SplitList(kv_servers_),
                        .accept_data_loss = accept_data_loss_,
                        .moved = moved_};
  if (lost_groups_->count() > 0) {
    KDB_ASSIGN_OR_RETURN(args.lost, ctl::ParseGroups(ItemsOf(groups_)));
  }
  return ctl::Recover(ClusterOptions(), args);
}

void Cli::AddRescue(CLI::App& app) {
  CLI::App* rescue =
      app.add_subcommand("rescue",
                         "Recover the data of shard groups that lost their quorum. The newest "
                         "surviving copy goes to a new group, and recent writes may be lost. "
                         "Without --accept-data-loss, this command only prints the plan");
  rescue->callback(
      [this, rescue] { action_ = [this, rescue] { return Rescue(rescue->remaining()); }; });
  // Unknown words go to the program, so kdbctl's own options are repeated here.
  rescue->allow_extras()->footer(kRescueHelp);
  rescue->add_option("--meta", servers_, "Meta servers, comma-separated")->transform(kAddresses);
  rescue->add_option("--tls-dir", tls_dir_, "Directory with the TLS files of the role admin");
  AddOutputOptions(*rescue);
}

absl::Status Cli::Rescue(const std::vector<std::string>& args) const {
  if (args.empty()) {
    return absl::InvalidArgumentError("name the lost groups, as in kdbctl rescue 2; see --help");
  }
  const std::string meta = servers_.empty() ? CLI::detail::join(meta_, ",") : servers_;
  // An empty --tls-dir is passed on, too: it overrides KDB_TLS_DIR.
  std::vector<std::string> words = {kRescueProgram, "rescue",    "--meta",
                                    meta,           "--tls-dir", tls_dir_};
  if (output_ == "json") words.emplace_back("--json");
  words.insert(words.end(), args.begin(), args.end());
  return BecomeRescueProgram(std::move(words));
}

}  // namespace kdb

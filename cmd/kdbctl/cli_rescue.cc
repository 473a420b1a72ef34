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
  GID[,GID...]                The groups that lost their majority
  --to GID=HOST,HOST,HOST     A new group for their slots: an unused id, and kv servers on empty
                              directories. Give one for all lost groups, or one for each
  --store STORE               The backup store; it is used if it is newer than the members
  --scratch DIR               Directory with room for the lost groups' data
  --accept-data-loss          Carry out the plan, and abandon the groups for good
  --whole-until GID=TIME,...  Refuse a copy that is older than the plan's, which prints this option
  --empty                     Let slots of which there is no copy become empty
  --from HOST:PORT,DIR,...    Survivors that run at a new address, and data directories of stopped
                              members, which are only read
  --choose-again              Give up the copy that an earlier run chose, if it is gone

Without --accept-data-loss it checks the copies, prints the plan, and changes nothing. To resume a
rescue, repeat the command. It has no timeout. It runs kdb-backup, whose "rescue --help" also lists
the options for S3.

Example:
  kdbctl rescue 2 --to 5=10.0.0.7:8088,10.0.0.8:8088,10.0.0.9:8088 --accept-data-loss)";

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
  return absl::NotFoundError(fmt::format(
      "a rescue needs the program {}, which is neither in {} nor in PATH. The Debian package and "
      "the image have it; in a clone, run make build",
      kRescueProgram, OwnDirectory()));
}

}  // namespace

void Cli::AddRecover(CLI::App& app) {
  CLI::App* recover =
      Command(app, "recover", "Form a lost meta group again, from what the kv servers know",
              [this] { return Recover(); });
  AddClusterOption(*recover);
  // KDB_META does not count here: it may be one name for several servers.
  recover
      ->add_option("--meta", servers_,
                   "host:port of all new meta servers, which run on empty directories")
      ->required()
      ->transform(kAddresses);
  recover->add_option("--kv", kv_servers_, "host:port of some kv servers; they name the others")
      ->required()
      ->transform(kAddresses);
  lost_groups_ = recover->add_option("--lost", groups_,
                                     "Shard groups that lost their majority, too, as in 1,2. They "
                                     "are abandoned for good, and kdbctl rescue must follow");
  recover->add_flag("--accept-data-loss", accept_data_loss_,
                    "Carry out the plan. Changes of users and groups that no kv server has heard "
                    "of are lost; keys are not, unless --lost names their group");
}

absl::Status Cli::Recover() const {
  ctl::RecoverArgs args{.meta = config::SplitList(servers_),
                        .kv = config::SplitList(kv_servers_),
                        .accept_data_loss = accept_data_loss_};
  if (lost_groups_->count() > 0) {
    KDB_ASSIGN_OR_RETURN(args.lost, ctl::ParseGroups(ItemsOf(groups_)));
  }
  return ctl::Recover(ClusterOptions(), args);
}

void Cli::AddRescue(CLI::App& app) {
  CLI::App* rescue = app.add_subcommand(
      "rescue", "Fill the slots of shard groups that lost their majority into new groups");
  rescue->callback(
      [this, rescue] { action_ = [this, rescue] { return Rescue(rescue->remaining()); }; });
  // Unknown words go to the program, so kdbctl's own options are repeated here.
  rescue->allow_extras()->footer(kRescueHelp);
  rescue->add_option("--meta", servers_, "host:port of meta servers, comma-separated")
      ->transform(kAddresses);
  rescue->add_option("--tls-dir", tls_dir_, "Directory with the TLS files of the role admin");
  rescue->add_option("-o,--output", output_, "text or json")
      ->transform(CLI::IsMember({"text", "json"}, CLI::ignore_case));
  rescue->add_flag_callback(
      "--json", [this] { output_ = "json"; }, "The same as -o json");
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

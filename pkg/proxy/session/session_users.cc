// A session's user: the checks of its commands, and what follows when the user changes.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/redis/ascii.h"
#include "pkg/routing/router_errors.h"

namespace kdb::proxy {
namespace {

// Indexed by acl::Denial::Reason.
constexpr std::string_view kExecReasons[] = {
    "", "no permission to access the database",
    "no permission to execute the command or subcommand",
    "no permission to touch the specified keys",
    "no permission to access one of the channels used as arguments"};

// The user and the password of AUTH or HELLO.
std::vector<std::pair<std::string_view, std::string_view>> CredentialsOf(
    const redis::Command& command, acl::Args args) {
  if (command.name == "auth") return {{args.size() > 2 ? args[1] : acl::kDefaultUser, args.back()}};
  std::vector<std::pair<std::string_view, std::string_view>> all;
  for (size_t i = 2; i + 2 < args.size(); ++i) {
    if (redis::EqualsIgnoreCase(args[i], "AUTH")) all.emplace_back(args[i + 1], args[i + 2]);
  }
  return all;
}

}  // namespace

bool Session::FollowUsers() {
  const Users& users = thread_.context().users;
  Login& login = info_.login;
  const uint64_t generation = users.generation();
  if (generation == login.generation) return true;
  AccountPtr account = users.Find(login.name());
  if (account == nullptr ||
      (!login.account->built_in() && account->created != login.account->created)) {
    Expel();
    return false;
  }
  if (awaits_users_) thread_.MarkDirty(connection_);
  const bool provisional = std::exchange(login.generation, generation) == 0;
  if (account == login.account) return true;
  // The password file has let it in, but the catalog had redefined "default" before.
  if (provisional && login.account->built_in()) {
    info_.authenticated = account->uses_file ? info_.authenticated && account->user.enabled()
                                             : account->user.Accepts(login.early_hash);
    info_.authenticated |= users.IsOpen(*account);
  }
  login.account = std::move(account);
  return ReviewPermissions() && !closed_;
}

// A client that has revoked its own rights still gets that reply.
void Session::Expel() {
  StopPushes();
  info_.blocked ? connection_.Close(CloseReason::kKilled) : connection_.End(CloseReason::kKilled);
}

bool Session::MayKeepPushes() const {
  auto allowed = [this](ArgSpan args) {
    const redis::Command* command = nullptr;
    return redis::Resolve(args, &command).ok() &&
           !info_.login.account->user.Check(*command, args, info_.database);
  };
  const std::string_view monitor[] = {"monitor"};
  const std::string_view tracking[] = {"client", "tracking", "on", "bcast"};
  if (info_.monitor && !allowed(monitor)) return false;
  if (info_.tracking.on && !allowed({tracking, info_.tracking.broadcast ? 4U : 3U})) return false;
  return subscriber_ == nullptr || subscriber_->HasOnly(allowed);
}

bool Session::ReviewPermissions() {
  if (!restricted() || closed_) return true;
  if (!MayKeepPushes()) {
    Expel();
    return false;
  }
  if (blocked_in_ == nullptr || !blocked_denial_.empty()) return true;
  const std::vector<std::string_view> args(blocked_in_->args().begin(), blocked_in_->args().end());
  const std::string error = Refusal(blocked_in_->command(), args);
  if (error.empty()) return true;
  resp::ReplyWriter(info_.version, blocked_denial_).Error(error);
  thread_.WithWaiters(
      [id = info_.id](blocking::Waiters& waiters) { waiters.Unblock(id, /*with_error=*/true); });
  return true;
}

// The others show nothing of the cluster, so probes and handshakes work without a catalog.
bool Session::NeedsUsers(const redis::Command& command, ArgSpan args) const {
  if ((command.flags & redis::kNoAuth) != 0) {
    const Users& users = thread_.context().users;
    const Account& provisional = *info_.login.account;
    return std::ranges::any_of(CredentialsOf(command, args), [&](const auto& given) {
      return given.first != provisional.name || users.HasNoPassword(provisional) ||
             !users.Accepts(provisional, given.second);
    });
  }
  return command.route != redis::Route::kProxy ||
         (command.flags & (redis::kAdmin | redis::kPubSub)) != 0 || command.name == "exec" ||
         command.name == "watch" || command.is(redis::kTracksKeys) ||
         command.is(redis::kReadsClusterSlot) || command.name == "cluster|slot-stats";
}

bool Session::UsersMayCome() const {
  return thread_.context().users.generation() == 0 &&
         thread_.clock().Monotonic() < read_at_ + thread_.context().info.deadline;
}

void Session::AwaitUsers(const redis::Command& command, ArgSpan args) {
  const Clock::Duration deadline = thread_.context().info.deadline;
  const Clock::Duration left = read_at_ + deadline - thread_.clock().Monotonic();
  if (left <= Clock::Duration::zero()) {
    return Reject(&command, routing::TimeoutText(routing::Awaited::kUsers, {}, deadline));
  }
  held_ = awaits_users_ = true;
  waiting_.assign(args.begin(), args.end());
  thread_.executor().PostAfter(left, [weak = connection_.weak_from_this(), &thread = thread_] {
    if (const std::shared_ptr<Connection> self = weak.lock()) thread.MarkDirty(*self);
  });
}

acl::Denial Session::Authorize(const redis::Command& command, ArgSpan args, uint8_t database,
                               acl::CheckBudget& budget, std::string_view context) {
  const acl::Denial denial = info_.login.account->user.Check(command, args, database, budget);
  if (denial) LogDenial(DenialLog::EventOf(denial, command, args, context));
  return denial;
}

void Session::LogDenial(DenialLog::Event event) {
  event.user = info_.login.name();
  event.client = DescribeClient(connection_.info(), thread_.clock().Monotonic());
  thread_.context().denials.Add(std::move(event));
}

std::string Session::Refusal(const redis::Command& command, ArgSpan args) {
  const bool queues = transaction_.open();
  // A queued SELECT does not apply to the conditions of EXEC.
  const uint8_t database =
      Transaction::IsExec(command) ? info_.database : transaction_.NextDatabase(info_.database);
  if (!queues) queued_checks_ = acl::CheckBudget();
  acl::CheckBudget own;
  acl::CheckBudget& budget = queues && Transaction::Queues(command) ? queued_checks_ : own;
  if (const acl::Denial denial =
          Authorize(command, args, database, budget, queues ? "multi" : "toplevel")) {
    return "NOPERM " + acl::DenialText(denial, info_.login.name(), command, args);
  }
  if (queues || !command.is(redis::kDerivesKeys)) return {};
  return std::string(info_.login.account->user.CheckSortPatterns(command, args, database));
}

std::string Session::RefusalAtExec(const routing::QueuedCommand& queued) {
  std::vector<std::string_view> args;
  queued.args.Views(&args);
  acl::CheckBudget budget;
  if (const acl::Denial denial =
          Authorize(*queued.command, args, queued.database, budget, "multi")) {
    return fmt::format(
        "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC "
        "call. This command is no longer allowed for the following reason: {}",
        kExecReasons[denial.reason]);
  }
  return std::string(
      info_.login.account->user.CheckSortPatterns(*queued.command, args, queued.database));
}

routing::ClientMode Session::ScriptMode() const {
  routing::ClientMode with_user = mode();
  with_user.user = &info_.login.account->restrictions;
  return with_user;
}

// Redis's text names a command, but no key or channel.
void Session::NoteScriptReply(std::string_view reply) {
  if (const std::optional<acl::ScriptDenial> denial = acl::FindScriptDenial(reply)) {
    LogDenial({DenialLog::ReasonOf(denial->reason), "lua", std::string(denial->command), {}, {}});
  }
}

}  // namespace kdb::proxy

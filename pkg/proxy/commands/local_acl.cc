// ACL and its subcommands. Changes go to meta; the others read this proxy's copy of the users.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/acl/default_user.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/redis/command_info.h"
#include "pkg/redis/exec_conditions.h"
#include "pkg/redis/parse.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::proxy {
namespace {

constexpr char kAclNoInteger[] = "ERR value is not an integer or out of range";
constexpr int64_t kMaxPasswordBits = 4096;

template <typename Strings>
void ReplyStrings(const Strings& strings, resp::ReplyWriter& reply) {
  reply.Array(strings.size());
  for (const auto& text : strings) reply.Bulk(text);
}

// `edit` changes the users of these `names`. Meta has waited for the proxies, and this one has the
// new users, before the client has the reply, which `success` makes.
void EditUsers(LocalCall& call, std::vector<std::string> names, rpc::UsersEdit edit,
               std::function<std::string()> success) {
  call.proxy.catalog.EditUsers(
      std::move(edit),
      [&users = call.proxy.users, names = std::move(names), success = std::move(success),
       done = call.Later()](absl::StatusOr<metapb::UsersReply> reply) mutable {
        if (reply.ok()) users.Set(reply->users(), reply->catalog_version());
        const absl::Status status =
            reply.ok() ? rpc::CheckConfirmed(*reply, names) : reply.status();
        done(status.ok() ? success() : resp::ErrorReply("ERR " + std::string(status.message())));
      });
}

void AclSetUser(LocalCall& call) {
  if (const absl::Status named = acl::CheckUserName(call.args[2]); !named.ok()) {
    return call.reply.Error("ERR " + std::string(named.message()));
  }
  auto edit = [file = call.proxy.users.FileHashes(),
               args = std::vector<std::string>(call.args.begin() + 2, call.args.end())](
                  const metapb::UsersReply& now) -> absl::StatusOr<rpc::UserChanges> {
    const catalog::User* stored = rpc::FindUser(now, args[0]);
    const std::vector<std::string_view> rules(args.begin() + 1, args.end());
    std::string error;
    const absl::StatusOr<acl::User> user =
        acl::EditUser(args[0], stored == nullptr ? nullptr : &stored->rules(), rules,
                      {.finalized = shard::IsFinalized(now.apply_level()), .file = file}, &error);
    if (!user.ok()) return error.empty() ? user.status() : absl::InvalidArgumentError(error);
    return rpc::UserChanges{rpc::Replacement(now, args[0], user->Text())};
  };
  EditUsers(call, {std::string(call.args[2])}, std::move(edit), [] { return "+OK\r\n"; });
}

void AclDelUser(LocalCall& call) {
  std::set<std::string> names(call.args.begin() + 2, call.args.end());
  if (names.contains(acl::kDefaultUser)) {
    return call.reply.Error("ERR The 'default' user cannot be removed");
  }
  auto removed = std::make_shared<size_t>(0);  // from the edit to the reply
  auto edit = [names = std::move(names), removed](const metapb::UsersReply& now) {
    rpc::UserChanges changes;
    *removed = 0;
    for (const std::string& name : names) {
      if (!acl::CheckUserName(name).ok()) continue;
      changes.push_back(rpc::Removal(now, name));
      if (rpc::FindUser(now, name) != nullptr) ++*removed;
    }
    return changes;
  };
  EditUsers(call, {call.args.begin() + 2, call.args.end()}, std::move(edit),
            [removed] { return fmt::format(":{}\r\n", *removed); });
}

void ReplySelector(const acl::Selector& selector, resp::ReplyWriter& reply) {
  reply.Field("commands", selector.CommandsText());
  reply.Field("keys", selector.KeysText());
  reply.Field("channels", selector.ChannelsText());
  if (selector.databases().allows_all()) return;
  reply.Field("databases", selector.databases().Text());
}

// Redis has no field for databases, so only a selector with such a rule shows it.
size_t FieldsOf(const acl::Selector& selector) { return selector.databases().allows_all() ? 3 : 4; }

void AclGetUser(LocalCall& call) {
  const AccountPtr account = call.proxy.users.Find(call.args[2]);
  resp::ReplyWriter& reply = call.reply;
  if (account == nullptr) return reply.Null();
  const acl::User user = call.proxy.users.Definition(*account);
  reply.Map(3 + FieldsOf(user.selectors().front()));
  reply.Bulk("flags");
  reply.Set(user.Flags().size());
  for (const std::string_view flag : user.Flags()) reply.Bulk(flag);
  reply.Bulk("passwords");
  ReplyStrings(user.hashes(), reply);
  ReplySelector(user.selectors().front(), reply);
  reply.Bulk("selectors");
  reply.Array(user.selectors().size() - 1);
  for (const acl::Selector& selector : std::span(user.selectors()).subspan(1)) {
    reply.Map(FieldsOf(selector));
    ReplySelector(selector, reply);
  }
}

void AclList(LocalCall& call) {
  const std::vector<AccountPtr> all = call.proxy.users.All();
  call.reply.Array(all.size());
  for (const AccountPtr& account : all) {
    call.reply.Bulk(
        fmt::format("user {} {}", account->name, call.proxy.users.Definition(*account).Text()));
  }
}

void AclUsers(LocalCall& call) {
  const std::vector<AccountPtr> all = call.proxy.users.All();
  call.reply.Array(all.size());
  for (const AccountPtr& account : all) call.reply.Bulk(account->name);
}

void AclWhoAmI(LocalCall& call) { call.reply.Bulk(call.client.login.name()); }

void AclSave(LocalCall& call) { call.reply.Ok(); }

void AclCat(LocalCall& call) {
  if (call.args.size() > 3) return ReplyBadSubcommand(call);
  if (call.args.size() == 2) return ReplyStrings(redis::CategoryNames(), call.reply);
  const uint32_t category = redis::FindCategory(call.args[2]);
  if (category == 0) {
    return call.reply.Error(fmt::format("ERR Unknown category '{}'", call.args[2].substr(0, 128)));
  }
  std::vector<std::string_view> names;
  for (const redis::Command* command : redis::AllCommands()) {
    if ((command->categories & category) != 0) names.push_back(command->name);
    for (const redis::Command& below : command->subcommands) {
      if ((below.categories & category) != 0) names.push_back(below.name);
    }
  }
  ReplyStrings(names, call.reply);
}

void AclDryRun(LocalCall& call) {
  const AccountPtr account = call.proxy.users.Find(call.args[2]);
  if (account == nullptr) {
    return call.reply.Error(fmt::format("ERR User '{}' not found", call.args[2]));
  }
  const acl::Args args = call.args.subspan(3);
  const redis::Command* command = nullptr;
  const absl::Status resolved = redis::Resolve(args, &command);
  if (command == nullptr) {
    return call.reply.Error(fmt::format("ERR Command '{}' not found", args[0]));
  }
  command = &redis::RowWithConditions(*command, args);
  if (!redis::ArityMatches(*command, args.size())) {
    return call.reply.Error(redis::ErrorText(resolved));
  }
  const acl::Denial denial = account->user.Check(*command, args, call.client.database);
  if (!denial) return call.reply.Ok();
  call.reply.Bulk(acl::DenialText(denial, account->name, *command, args, /*verbose=*/true));
}

void AclGenPass(LocalCall& call) {
  if (call.args.size() > 3) return ReplyBadSubcommand(call);
  const std::optional<int64_t> bits =
      call.args.size() == 3 ? redis::ParseInteger(call.args[2]) : 256;
  if (!bits.has_value()) return call.reply.Error(kAclNoInteger);
  if (*bits < 1 || *bits > kMaxPasswordBits) {
    return call.reply.Error(
        "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
        "number up to 4096");
  }
  call.reply.Bulk(acl::RandomPassword(static_cast<size_t>(*bits + 3) / 4));
}

void ReplyDenial(const DenialLog::Entry& entry, int64_t now_ms, resp::ReplyWriter& reply) {
  reply.Map(10);
  reply.Field("count", entry.count);
  reply.Field("reason", DenialLog::NameOf(entry.event.reason));
  reply.Field("context", entry.event.context);
  reply.Field("object", entry.event.object);
  reply.Field("username", entry.event.user);
  reply.Bulk("age-seconds");
  reply.Double(static_cast<double>(now_ms - entry.updated_ms) / 1000);
  reply.Field("client-info", entry.event.client);
  reply.Field("entry-id", entry.id);
  reply.Field("timestamp-created", entry.created_ms);
  reply.Field("timestamp-last-updated", entry.updated_ms);
}

void AclLog(LocalCall& call) {
  if (call.args.size() > 3) return ReplyBadSubcommand(call);
  if (call.args.size() == 3 && redis::EqualsIgnoreCase(call.args[2], "RESET")) {
    call.proxy.denials.Reset();
    return call.reply.Ok();
  }
  const std::optional<int64_t> count =
      call.args.size() == 3 ? redis::ParseInteger(call.args[2]) : 10;
  if (!count.has_value()) return call.reply.Error(kAclNoInteger);
  const std::vector<DenialLog::Entry> entries =
      call.proxy.denials.Newest(static_cast<size_t>(std::max<int64_t>(*count, 0)));
  call.reply.Array(entries.size());
  for (const DenialLog::Entry& entry : entries) {
    ReplyDenial(entry, call.proxy.clock.WallMillis(), call.reply);
  }
}

}  // namespace

std::span<const LocalRow> AclRows() {
  static constexpr LocalRow kRows[] = {
      {"acl|cat", AclCat},         {"acl|deluser", AclDelUser}, {"acl|dryrun", AclDryRun},
      {"acl|genpass", AclGenPass}, {"acl|getuser", AclGetUser}, {"acl|help", ReplyHelp},
      {"acl|list", AclList},       {"acl|log", AclLog},         {"acl|save", AclSave},
      {"acl|setuser", AclSetUser}, {"acl|users", AclUsers},     {"acl|whoami", AclWhoAmI},
  };
  return kRows;
}

}  // namespace kdb::proxy

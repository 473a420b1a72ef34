#include "pkg/proxy/kv_api/kv_api_caller.h"

#include <algorithm>
#include <string>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::proxy {

absl::Status KvApiCaller::Authenticate(const http2::Metadata& metadata) {
  const Users& users = proxy_.users;
  std::string_view user = acl::kDefaultUser;
  for (const auto& [name, value] : metadata) {
    if (name.starts_with(kUserMetadata)) user = value;
  }
  const uint64_t generation = users.generation();
  if (account_ == nullptr || generation != generation_ || account_->name != user) {
    generation_ = generation;
    account_ = users.Find(user);
  }
  auto accepted = [&](const auto& field) {
    return field.first.starts_with(kPasswordMetadata) && users.Accepts(*account_, field.second);
  };
  if (account_ != nullptr && (users.IsOpen(*account_) || std::ranges::any_of(metadata, accepted))) {
    return absl::OkStatus();
  }
  Log({DenialLog::Reason::kAuth, "toplevel", "auth", {}, {}}, user);
  return absl::UnauthenticatedError(
      "no valid password in the metadata kdb-password or kdb-password-bin, or the user is unknown "
      "or off");
}

absl::Status KvApiCaller::Authorize(const redis::Command& command, acl::Args args) const {
  if (account_->restrictions == nullptr) return absl::OkStatus();
  const acl::Denial denial = account_->user.Check(command, args);
  if (!denial) return absl::OkStatus();
  Log(DenialLog::EventOf(denial, command, args, "toplevel"), account_->name);
  return absl::PermissionDeniedError("NOPERM " +
                                     acl::DenialText(denial, account_->name, command, args));
}

absl::Status KvApiCaller::AuthorizeScan(std::string_view prefix) const {
  if (account_->restrictions == nullptr) return absl::OkStatus();
  const std::string_view scan[] = {"scan", "0"};
  KDB_RETURN_IF_ERROR(Authorize(*redis::FindCommand(scan[0]), scan));
  if (account_->user.MayGetAllWith(prefix)) return absl::OkStatus();
  Log({DenialLog::Reason::kKey, "toplevel", std::string(prefix) + "*", {}, {}}, account_->name);
  return absl::PermissionDeniedError(
      "NOPERM Scan needs GET, and a readable pattern 'prefix*' that covers its whole range");
}

void KvApiCaller::Log(DenialLog::Event event, std::string_view user) const {
  event.user = user;
  event.client = "name=kv-api";
  proxy_.denials.Add(std::move(event));
}

}  // namespace kdb::proxy

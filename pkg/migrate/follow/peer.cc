#include "pkg/migrate/follow/peer.h"

#include <fmt/format.h>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {

std::string Encode(Words words) {
  std::string bytes;
  compare::AppendRequest(Args(words.begin(), words.size()), bytes);
  return bytes;
}

void Peer::MoveTo(const std::string& address) {
  if (address != address_) Close();
  address_ = address;
}

void Peer::Close() {
  reader_.reset();
  connection_.reset();
}

std::unique_ptr<client::Connection> Peer::Detach() {
  reader_.reset();
  return std::move(connection_);
}

absl::Status Peer::Fail(const absl::Status& cause) {
  Close();
  return {cause.code(),
          fmt::format("{} {}: {}", access_.side, address_, std::string(cause.message()))};
}

absl::Status Peer::Open() {
  absl::StatusOr<std::unique_ptr<client::Connection>> connection = access_.dial(address_);
  if (!connection.ok()) return Fail(connection.status());
  connection_ = *std::move(connection);
  reader_ = std::make_unique<compare::AnswerReader>(*connection_);
  KDB_RETURN_IF_ERROR(LogIn());
  if (database_ != 0) KDB_RETURN_IF_ERROR(Call({"SELECT", std::to_string(database_)}).status());
  // Users look for their own clients in the source's CLIENT LIST. A refusal does no harm.
  if (access_.client_name.empty()) return absl::OkStatus();
  return CallOrError({"CLIENT", "SETNAME", access_.client_name}).status();
}

absl::Status Peer::LogIn() {
  if (access_.user.empty() && access_.password.empty()) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const Answer answer,
                       access_.user.empty()
                           ? CallOrError({"AUTH", access_.password})
                           : CallOrError({"AUTH", access_.user, access_.password}));
  // The error's text could repeat the password.
  return answer.is_error() ? Fail(absl::UnauthenticatedError("the password was refused"))
                           : absl::OkStatus();
}

absl::Status Peer::Send(std::string_view bytes) {
  if (connection_ == nullptr) KDB_RETURN_IF_ERROR(Open());
  const absl::Status sent = connection_->Send(bytes);
  return sent.ok() ? sent : Fail(sent);
}

absl::StatusOr<Answer> Peer::NextAsItIs() {
  absl::StatusOr<Answer> answer = reader_->Read(keep_);
  if (!answer.ok()) return Fail(answer.status());
  return answer;
}

absl::StatusOr<Answer> Peer::NextOrError() {
  KDB_ASSIGN_OR_RETURN(Answer answer, NextAsItIs());
  if (compare::IsTemporary(answer)) return Fail(absl::UnavailableError(answer.text));
  return answer;
}

absl::StatusOr<Answer> Peer::Next(std::string_view command) {
  KDB_ASSIGN_OR_RETURN(Answer answer, NextOrError());
  if (!answer.is_error()) return answer;
  return Fail(
      absl::FailedPreconditionError(fmt::format("{} was refused: {}", command, answer.text)));
}

absl::StatusOr<Answer> Peer::CallOrError(Words words) {
  KDB_RETURN_IF_ERROR(Send(Encode(words)));
  return NextOrError();
}

absl::StatusOr<Answer> Peer::Call(Words words) {
  KDB_RETURN_IF_ERROR(Send(Encode(words)));
  return Next(*words.begin());
}

absl::StatusOr<Answer> Peer::Call(Words words, const compare::Keep& keep) {
  keep_ = keep;
  absl::StatusOr<Answer> answer = Call(words);
  keep_ = kUsual;
  return answer;
}

}  // namespace kdb::migrate::follow

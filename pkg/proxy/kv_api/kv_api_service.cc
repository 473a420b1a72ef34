#include "pkg/proxy/kv_api/kv_api_service.h"

#include <fmt/format.h>

#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/lifetime.h"
#include "pkg/base/status.h"
#include "pkg/proxy/kv_api/kv_api_room.h"
#include "pkg/proxy/kv_api/kv_scan.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/routing/router_errors.h"
#include "proto/kv.pb.h"

namespace kdb::proxy {
namespace {

using PendingOrError = absl::StatusOr<std::unique_ptr<http2::PendingCall>>;

struct CodeRow {
  std::string_view code;
  absl::StatusCode status;
};

constexpr CodeRow kCodes[] = {
    {"TIMEOUT", absl::StatusCode::kDeadlineExceeded},
    {"UNKNOWN", absl::StatusCode::kUnknown},
    {"WRONGTYPE", absl::StatusCode::kFailedPrecondition},
    {"READONLY", absl::StatusCode::kFailedPrecondition},
    {"OOM", absl::StatusCode::kResourceExhausted},
    {"TRYAGAIN", absl::StatusCode::kUnavailable},
    {"CLUSTERDOWN", absl::StatusCode::kUnavailable},
    {"BUSY", absl::StatusCode::kUnavailable},
};
// The errors of a shard that are the caller's doing; any other ERR is ours.
constexpr std::string_view kCallersErrors[] = {
    "ERR a key of ",
    "ERR invalid expire time",
    "ERR string exceeds maximum allowed size",
    "ERR syntax error",
    "ERR value is not an integer or out of range",
};

// A request under way: a client of its own to the router, as calls are not ordered. The router
// calls back no more once `order_` is gone.
class RoutedCall : public http2::PendingCall, private routing::LineClient {
 public:
  // Submits the command now, or in its turn.
  absl::Status Start(const std::vector<std::string_view>& args) {
    if (TryToSubmit(args)) return absl::OkStatus();
    waiting_.Assign(args);
    if (waiting_.bytes() > kLargeRequestBytes) return absl::OkStatus();  // its room counts it
    // HTTP/2 has already read the request, so only a refusal can bound the memory.
    if (thread_.input().full()) {
      return absl::UnavailableError("the proxy is overloaded; nothing was executed");
    }
    charge_ = {thread_.input(), waiting_.bytes() + kBytesPerWaitingCall};
    return absl::OkStatus();
  }

 protected:
  RoutedCall(IoThread& thread, http2::Call& call, const redis::Command& command)
      : thread_(thread),
        call_(call),
        command_(command),
        order_(call.deadline().value_or(routing::ClientHandle::kNoDeadline)) {}

  void Fail(std::string_view reply) {
    const absl::Status status = StatusOfError(reply);
    const bool timed_out = absl::IsDeadlineExceeded(status) || absl::IsUnknown(status);
    if (timed_out && thread_.cut_off()) call_.EndConnection();
    call_.Finish(status, "");
  }

  IoThread& thread_;
  http2::Call& call_;
  const redis::Command& command_;
  routing::ClientHandle order_;

 private:
  static constexpr size_t kBytesPerWaitingCall = 1024;  // this object and its stream

  virtual void Submit(const std::vector<std::string_view>& args) = 0;

  bool TryToSubmit(const std::vector<std::string_view>& args) {
    routing::NextCommand next{.command = &command_, .args = args};
    for (const std::string_view arg : args) next.bytes += arg.size();
    if (!thread_.router().lines().Admit(*this, next)) return false;
    Submit(args);
    return true;
  }

  void OnTurn() override {
    std::vector<std::string_view> args;
    waiting_.Views(&args);
    if (!TryToSubmit(args)) return;
    waiting_.Clear();
    charge_ = {};
  }

  routing::OwnedArgs waiting_;  // while the call is in line
  net::Intake::Charge charge_;
};

// Makes the response to a reply that is no error.
using Respond = absl::StatusOr<std::string> (*)(std::string_view reply);

class CommandCall final : public RoutedCall {
 public:
  CommandCall(IoThread& thread, http2::Call& call, const redis::Command& command, Respond respond)
      : RoutedCall(thread, call, command), respond_(respond), began_(thread.clock().Monotonic()) {}

 private:
  void Submit(const std::vector<std::string_view>& args) override {
    thread_.router().Submit(command_, args, resp::Version::kResp2, order_,
                            [this](const std::string& reply) { OnReply(reply); });
  }
  void OnRefused(routing::Reply reply) override { OnReply(reply.bytes); }

  void OnReply(std::string_view reply) {
    CommandStats& stats = thread_.stats();
    stats.Note(stats.IndexOf(&command_), began_, thread_.clock().Monotonic(), reply);
    if (reply.starts_with('-')) return Fail(reply);
    absl::StatusOr<std::string> response = respond_(reply);
    if (!response.ok()) return call_.Finish(response.status(), "");
    call_.Finish(absl::OkStatus(), *std::move(response));
  }

  const Respond respond_;
  const Clock::Duration began_;
};

absl::StatusOr<std::string> RespondToPut(std::string_view /*reply*/) {
  return kv::v1::PutResponse().SerializeAsString();
}

absl::StatusOr<std::string> RespondToGet(std::string_view encoded) {
  std::optional<resp::Reply> reply = resp::ReadReply(encoded);
  if (!reply.has_value()) return absl::InternalError("the shard group's reply is malformed");
  kv::v1::GetResponse response;
  if (reply->type != resp::Reply::Type::kNull) {
    response.set_found(true);
    response.set_value(reply->text.data(), reply->text.size());
  }
  return response.SerializeAsString();
}

absl::StatusOr<std::string> RespondToDelete(std::string_view reply) {
  kv::v1::DeleteResponse response;
  response.set_found(reply == ":1\r\n");
  return response.SerializeAsString();
}

// A page under way.
class ScanCall final : public RoutedCall {
 public:
  ScanCall(IoThread& thread, http2::Call& call, KvScan scan)
      : RoutedCall(thread, call, redis::kKdbScan), scan_(std::move(scan)) {}

  const KvScan& scan() const { return scan_; }

 private:
  void Submit(const std::vector<std::string_view>& args) override {
    thread_.router().SubmitToAll(
        command_, args, resp::Version::kResp2, &order_,
        [this](const std::vector<std::string>& replies) { OnReplies(replies); });
  }
  void OnRefused(routing::Reply reply) override { Fail(reply.bytes); }

  void OnReplies(const std::vector<std::string>& replies) {
    if (replies.size() == 1 && replies[0].starts_with('-')) return Fail(replies[0]);
    kv::v1::ScanResponse response;
    absl::Status status = MergePage(scan_, replies, &response);
    call_.Finish(status, status.ok() ? response.SerializeAsString() : "");
  }

  const KvScan scan_;
};

// A call whose user is authenticated.
struct Admitted {
  IoThread& thread;
  size_t max_value_bytes;
  const KvApiCaller& caller;
  http2::Call& call;
  std::string_view request;
};

template <typename Request>
absl::StatusOr<Request> Parse(std::string_view bytes) {
  Request request;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return absl::InternalError("the request is not a valid message for this method");
  }
  return request;
}

absl::Status CheckKey(const std::string& key) {
  if (key.empty()) return absl::InvalidArgumentError("the key is empty");
  return absl::OkStatus();
}

PendingOrError Run(const Admitted& in, const std::vector<std::string_view>& args, Respond respond) {
  const redis::Command& command = *redis::FindCommand(args[0]);
  KDB_RETURN_IF_ERROR(in.caller.Authorize(command, args));
  auto running = std::make_unique<CommandCall>(in.thread, in.call, command, respond);
  KDB_RETURN_IF_ERROR(running->Start(args));
  return running;
}

PendingOrError Put(const Admitted& in) {
  KDB_ASSIGN_OR_RETURN(auto request, Parse<kv::v1::PutRequest>(in.request));
  KDB_RETURN_IF_ERROR(CheckKey(request.key()));
  if (request.value().size() > in.max_value_bytes) {
    return absl::InvalidArgumentError(
        fmt::format("the value is over {} bytes", in.max_value_bytes));
  }
  if (request.ttl_ms() < 0) return absl::InvalidArgumentError("ttl_ms is negative");
  std::vector<std::string_view> args{"set", request.key(), request.value()};
  std::string ttl = std::to_string(request.ttl_ms());
  if (request.ttl_ms() > 0) args.insert(args.end(), {"px", ttl});
  return Run(in, args, RespondToPut);
}

PendingOrError Get(const Admitted& in) {
  KDB_ASSIGN_OR_RETURN(auto request, Parse<kv::v1::GetRequest>(in.request));
  KDB_RETURN_IF_ERROR(CheckKey(request.key()));
  return Run(in, {"get", request.key()}, RespondToGet);
}

PendingOrError Delete(const Admitted& in) {
  KDB_ASSIGN_OR_RETURN(auto request, Parse<kv::v1::DeleteRequest>(in.request));
  KDB_RETURN_IF_ERROR(CheckKey(request.key()));
  return Run(in, {"del", request.key()}, RespondToDelete);
}

PendingOrError Scan(const Admitted& in) {
  KDB_ASSIGN_OR_RETURN(auto request, Parse<kv::v1::ScanRequest>(in.request));
  KDB_ASSIGN_OR_RETURN(KvScan scan, ParseScan(request));
  KDB_RETURN_IF_ERROR(in.caller.AuthorizeScan(CommonPrefix(scan)));
  auto running = std::make_unique<ScanCall>(in.thread, in.call, std::move(scan));
  std::string scratch;
  KDB_RETURN_IF_ERROR(running->Start(ScanArgs(running->scan(), &scratch)));
  return running;
}

struct Method {
  std::string_view path;
  PendingOrError (*start)(const Admitted& in);
};

constexpr Method kMethods[] = {
    {"/kdb.kv.v1.KV/Put", Put},
    {"/kdb.kv.v1.KV/Get", Get},
    {"/kdb.kv.v1.KV/Delete", Delete},
    {"/kdb.kv.v1.KV/Scan", Scan},
};

const Method* FindMethod(std::string_view path) {
  for (const Method& method : kMethods) {
    if (method.path == path) return &method;
  }
  return nullptr;
}

}  // namespace

absl::Status StatusOfError(std::string_view reply) {
  std::string_view text = reply.substr(1, reply.find("\r\n") - 1);
  std::string_view code = text.substr(0, text.find(' '));
  // Of a code that is not known here nobody can say what it means for a write.
  absl::StatusCode status = absl::StatusCode::kUnknown;
  for (const CodeRow& row : kCodes) {
    if (row.code == code) status = row.status;
  }
  if (code == "ERR") {
    status = absl::StatusCode::kInternal;
    for (std::string_view beginning : kCallersErrors) {
      if (text.starts_with(beginning)) status = absl::StatusCode::kInvalidArgument;
    }
  }
  return {status, absl::string_view(text.data(), text.size())};
}

bool KvApiService::Has(std::string_view path) const { return FindMethod(path) != nullptr; }

std::unique_ptr<http2::RequestRoom> KvApiService::NewRoom(
    size_t bytes, const http2::RequestRoom::Events& events) {
  return NewKvApiRoom(thread_, bytes, events);
}

// A call that came before a catalog said who the users are.
class KvApiService::EarlyCall final : public http2::PendingCall {
 public:
  EarlyCall(KvApiService& service, http2::Call& call)
      : service_(service),
        thread_(service.thread_),
        call_(call),
        request_(call.request()),
        since_(thread_.clock().Monotonic()) {
    CheckLater();
  }

 private:
  static constexpr std::chrono::milliseconds kInterval{20};

  void CheckLater() {
    thread_.executor().PostAfter(kInterval, lifetime_.Guard([this] { Check(); }));
  }

  void Check() {
    const Clock::Duration deadline = thread_.context().info.deadline;
    if (thread_.context().users.generation() != 0) {
      begun_ = service_.Begin(call_, std::exchange(request_, {}));
    } else if (thread_.clock().Monotonic() - since_ < deadline) {
      CheckLater();
    } else {
      const std::string text = routing::TimeoutText(routing::Awaited::kUsers, {}, deadline);
      call_.Finish(absl::DeadlineExceededError(text), "");
    }
  }

  KvApiService& service_;
  IoThread& thread_;
  http2::Call& call_;
  std::string request_;
  const Clock::Duration since_;
  std::unique_ptr<http2::PendingCall> begun_;
  Lifetime lifetime_;
};

std::unique_ptr<http2::PendingCall> KvApiService::Start(http2::Call& call) {
  if (thread_.context().users.generation() == 0) return std::make_unique<EarlyCall>(*this, call);
  return Begin(call, call.request());
}

std::unique_ptr<http2::PendingCall> KvApiService::Begin(http2::Call& call,
                                                        std::string_view request) {
  auto start = [&]() -> PendingOrError {
    if (thread_.protected_mode().Refuses(call.peer())) {
      return absl::PermissionDeniedError(std::string(ProtectedMode::kRefusal));
    }
    KDB_RETURN_IF_ERROR(caller_.Authenticate(call.metadata()));
    if (!thread_.refusal().empty()) return StatusOfError(thread_.refusal());
    return FindMethod(call.path())->start({thread_, max_value_bytes_, caller_, call, request});
  };
  PendingOrError pending = start();
  if (!pending.ok()) {
    call.Finish(pending.status(), "");
    return nullptr;
  }
  return *std::move(pending);
}

}  // namespace kdb::proxy

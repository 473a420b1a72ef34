// BITOP.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>

#include "pkg/exec/call.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

enum class BitOperation : uint8_t { kAnd, kOr, kXor, kNot };

// Of all sources: they are read while the log waits, and one key may be named many times.
constexpr size_t kMaxSourceBytes = 128 << 20;

std::optional<BitOperation> OperationOf(std::string_view name) {
  if (redis::EqualsIgnoreCase(name, "AND")) return BitOperation::kAnd;
  if (redis::EqualsIgnoreCase(name, "OR")) return BitOperation::kOr;
  if (redis::EqualsIgnoreCase(name, "XOR")) return BitOperation::kXor;
  if (redis::EqualsIgnoreCase(name, "NOT")) return BitOperation::kNot;
  return std::nullopt;
}

template <typename Function>
void Apply(std::string_view source, std::string& result, Function function) {
  std::transform(source.begin(), source.end(), result.begin(), result.begin(), function);
}

// Adds a source to the result of those before it. The shorter one goes on with zeros.
void CombineBits(BitOperation operation, std::string_view source, std::string& result) {
  result.resize(std::max(result.size(), source.size()), '\0');
  switch (operation) {
    case BitOperation::kAnd:
      Apply(source, result, std::bit_and<>());
      std::fill(result.begin() + static_cast<ptrdiff_t>(source.size()), result.end(), '\0');
      return;
    case BitOperation::kOr:
      return Apply(source, result, std::bit_or<>());
    case BitOperation::kXor:
      return Apply(source, result, std::bit_xor<>());
    case BitOperation::kNot:
      return Apply(source, result, [](char from, char) { return static_cast<char>(~from); });
  }
}

// Replies, and returns false, when the command ends with an error.
absl::StatusOr<bool> CombineAll(Call& call, BitOperation operation, std::string* result) {
  size_t bytes = 0;
  Entry entry;
  for (size_t i = 3; i < call.args.size(); ++i) {
    KDB_RETURN_IF_ERROR(call.keys.Find(call.args[i], &entry));
    if (entry.found() && !entry.is_string()) return WrongType();
    bytes += entry.length();
    if (bytes > kMaxSourceBytes) {
      call.reply.Error("ERR the strings have more than 128 MiB together: combine fewer at once");
      return false;
    }
    KDB_ASSIGN_OR_RETURN(const std::string_view source, call.keys.Value(entry));
    if (i == 3 && operation != BitOperation::kNot) {
      result->assign(source);
    } else {
      CombineBits(operation, source, *result);
    }
  }
  return true;
}

absl::Status BitOp(Call& call) {
  const std::optional<BitOperation> operation = OperationOf(call.args[1]);
  if (!operation) return redis::SyntaxError();
  if (*operation == BitOperation::kNot && call.args.size() != 4) {
    return ReplyError(call, "ERR BITOP NOT must be called with a single source key.");
  }
  std::string result;
  KDB_ASSIGN_OR_RETURN(const bool combined, CombineAll(call, *operation, &result));
  if (!combined) return absl::OkStatus();
  Entry target;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[2], &target));
  if (!result.empty()) {
    call.keys.StoreString(target, result, std::nullopt);
  } else if (target.found()) {
    call.keys.Erase(target);
  }
  call.reply.Integer(static_cast<int64_t>(result.size()));
  return absl::OkStatus();
}

constexpr ExecutorRow kBitOpRows[] = {{"bitop", BitOp}};

}  // namespace

std::span<const ExecutorRow> BitOpExecutors() { return kBitOpRows; }

}  // namespace kdb::exec

// BITOP.
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <string>

#include "pkg/exec/call.h"
#include "pkg/redis/parse_bits.h"

namespace kdb::exec {
namespace {

using redis::BitOperation;

// Of all sources: they are read while the log waits, and one key may be named many times.
constexpr size_t kMaxSourceBytes = 128 << 20;

// Whether the operation compares its first source with the union of the others.
bool SetsFirstApart(BitOperation operation) {
  return operation == BitOperation::kDiff || operation == BitOperation::kDiff1 ||
         operation == BitOperation::kAndOr;
}

// Combines the sources one by one. Shorter ones go on with zeros.
class BitCombiner {
 public:
  explicit BitCombiner(BitOperation operation) : operation_(operation) {}

  void AddFirst(std::string_view source) {
    if (SetsFirstApart(operation_) || operation_ == BitOperation::kOne) other_.assign(source);
    SetsFirstApart(operation_) ? result_.assign(source.size(), '\0') : result_.assign(source);
  }

  void Add(std::string_view source) {
    result_.resize(std::max(result_.size(), source.size()), '\0');
    if (operation_ == BitOperation::kAnd) {
      Apply(source, result_, std::bit_and<>());
      std::fill(result_.begin() + std::ssize(source), result_.end(), '\0');
    } else if (operation_ == BitOperation::kXor) {
      Apply(source, result_, std::bit_xor<>());
    } else if (operation_ == BitOperation::kOne) {
      other_.resize(result_.size(), '\0');
      for (size_t i = 0; i < source.size(); ++i) {
        result_[i] = static_cast<char>((result_[i] & ~source[i]) | (source[i] & ~other_[i]));
      }
      Apply(source, other_, std::bit_or<>());
    } else {
      Apply(source, result_, std::bit_or<>());
    }
  }

  std::string Finish() && {
    if (SetsFirstApart(operation_)) other_.resize(result_.size(), '\0');
    if (operation_ == BitOperation::kNot) Apply(result_, result_, [](char a, char) { return ~a; });
    if (operation_ == BitOperation::kDiff)
      Apply(other_, result_, [](char a, char b) { return a & ~b; });
    if (operation_ == BitOperation::kDiff1)
      Apply(other_, result_, [](char a, char b) { return ~a & b; });
    if (operation_ == BitOperation::kAndOr) Apply(other_, result_, std::bit_and<>());
    return std::move(result_);
  }

 private:
  // Replaces each byte of `target` by the function of the source's byte and its own.
  template <typename Function>
  static void Apply(std::string_view source, std::string& target, Function function) {
    std::transform(source.begin(), source.end(), target.begin(), target.begin(),
                   [function](char a, char b) { return static_cast<char>(function(a, b)); });
  }

  const BitOperation operation_;
  std::string result_;
  std::string other_;  // the first source if that is set apart; for ONE, the union so far
};

absl::StatusOr<std::string> CombineAll(Call& call, BitOperation operation) {
  BitCombiner combiner(operation);
  size_t bytes = 0;
  Entry entry;
  for (size_t i = 3; i < call.args.size(); ++i) {
    KDB_RETURN_IF_ERROR(call.keys.Find(call.args[i], &entry));
    if (entry.found() && !entry.is_string()) return WrongType();
    bytes += entry.length();
    if (bytes > kMaxSourceBytes) {
      return ClientError("ERR the strings have more than 128 MiB together: combine fewer at once");
    }
    KDB_ASSIGN_OR_RETURN(const std::string_view source, call.keys.Value(entry));
    i == 3 ? combiner.AddFirst(source) : combiner.Add(source);
  }
  return std::move(combiner).Finish();
}

absl::Status BitOp(Call& call) {
  KDB_ASSIGN_OR_RETURN(const BitOperation operation,
                       redis::ParseBitOperation(call.args[1], call.env.level));
  if (operation == BitOperation::kNot && call.args.size() != 4) {
    return ReplyError(call, "ERR BITOP NOT must be called with a single source key.");
  }
  if (SetsFirstApart(operation) && call.args.size() == 4) {
    return ClientError(fmt::format("ERR BITOP {} must be called with at least two source keys.",
                                   redis::ToUpper(call.args[1])));
  }
  KDB_ASSIGN_OR_RETURN(const std::string result, CombineAll(call, operation));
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

#include "pkg/exec/scripting/function_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/scripting/script_runner.h"
#include "pkg/redis/ascii.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

constexpr uint8_t kFunctionRecordFormat = 1;

// After the system slot, above the records of scripts.
enum class FunctionRecord : uint8_t { kSet = 0x23, kStamp = 0x24, kName = 0x25, kCode = 0x26 };

std::string FunctionKey(FunctionRecord kind, std::string_view suffix = {}) {
  std::string key;
  AppendBig(key, shard::kSystemSlot);
  AppendLittle(key, static_cast<uint8_t>(kind));
  return key.append(suffix);
}

// The records that let FCALL find a function without reading the whole set.
std::map<std::string, std::string> IndexOfLibraries(const LibrarySet& set) {
  std::map<std::string, std::string> records;
  for (const auto& [name, library] : set.libraries) {
    const std::string digest = DigestOfCode(library.code);
    records[FunctionKey(FunctionRecord::kCode, digest)] = library.code;
    for (const script::FunctionInfo& function : library.functions) {
      std::string value;
      AppendLittle(value, kFunctionRecordFormat);
      AppendLittle(value, function.flags);
      value.append(digest).append(function.name);
      records[FunctionKey(FunctionRecord::kName, redis::ToLower(function.name))] = std::move(value);
    }
  }
  return records;
}

// It deletes record by record, because a range deletion would empty the engine's caches.
absl::Status InstallLibraries(Environment& env, const LibrarySet& set, std::string_view bytes) {
  KDB_ASSIGN_OR_RETURN(const LibrarySet before, ReadLibraries(env));
  const auto old_index = IndexOfLibraries(before), new_index = IndexOfLibraries(set);
  for (const auto& [key, value] : old_index) {
    if (!new_index.contains(key)) env.writer->Delete(key);
  }
  for (const auto& [key, value] : new_index) {
    const auto old = old_index.find(key);
    if (old == old_index.end() || old->second != value) env.writer->Put(key, value);
  }
  env.writer->Put(LibrarySetKey(), bytes);
  env.writer->Put(FunctionKey(FunctionRecord::kStamp), StampOfLibrarySet(bytes));
  if (env.scripts != nullptr) env.scripts->ForgetLibraries();
  env.usage.prepared.clear();
  env.usage.prepared_bytes = 0;
  return absl::OkStatus();
}

}  // namespace

std::string LibrarySetKey() { return FunctionKey(FunctionRecord::kSet); }

absl::StatusOr<std::optional<StoredFunction>> FindFunction(const storage::Reader& state,
                                                           std::string_view name) {
  constexpr size_t kCodeDigestBytes = 20;
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found,
                       state.Get(FunctionKey(FunctionRecord::kName, redis::ToLower(name)), &bytes));
  if (!found) return std::optional<StoredFunction>();
  ByteReader in(bytes);
  const auto format = in.Little<uint8_t>();
  StoredFunction function;
  function.flags = in.Little<uint8_t>();
  function.digest = in.Bytes(kCodeDigestBytes);
  function.name = in.rest();
  if (!in.ok() || format != kFunctionRecordFormat) {
    return BadRecord("function record", bytes, kFunctionRecordFormat);
  }
  return std::optional(std::move(function));
}

absl::StatusOr<std::string> ReadLibraryCode(const storage::Reader& state,
                                            const StoredFunction& function) {
  std::string code;
  KDB_ASSIGN_OR_RETURN(const bool found,
                       state.Get(FunctionKey(FunctionRecord::kCode, function.digest), &code));
  if (!found) return DamageError("the library of a function is missing");
  return code;
}

absl::StatusOr<LibrarySet> ReadLibraries(Environment& env) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, env.reader.Get(LibrarySetKey(), &bytes));
  if (!found) return LibrarySet();
  Spend(env, static_cast<int64_t>(bytes.size()));
  std::optional<LibrarySet> set = DecodeLibrarySet(bytes);
  if (!set) return BadRecord("library set", bytes, kFunctionRecordFormat);
  return *std::move(set);
}

absl::StatusOr<std::string> ReadLibraryStamp(const storage::Reader& state) {
  std::string stamp;
  KDB_ASSIGN_OR_RETURN(const bool found, state.Get(FunctionKey(FunctionRecord::kStamp), &stamp));
  return found ? stamp : std::string();
}

absl::Status TooManyLibraries() {
  return redis::ClientError(
      fmt::format("ERR all libraries together may have {} MiB and {} functions; FUNCTION DELETE "
                  "makes room",
                  kMaxLibrarySetBytes >> 20, kMaxFunctions));
}

absl::Status ChangeLibraries(Environment& env, LibrarySet set) {
  // With log time, a change also beats the copies if this group was recovered from an older state.
  set.version = std::max(set.version + 1, static_cast<uint64_t>(std::max<int64_t>(env.now_ms, 0)));
  const std::string bytes = EncodeLibrarySet(set);
  if (bytes.size() > kMaxLibrarySetBytes || set.function_count() > kMaxFunctions) {
    return TooManyLibraries();
  }
  return InstallLibraries(env, set, bytes);
}

absl::StatusOr<bool> AdoptLibraries(Environment& env, std::string_view bytes) {
  const std::optional<LibrarySet> set = DecodeLibrarySet(bytes);
  if (!set) return false;
  KDB_ASSIGN_OR_RETURN(const std::string stamp, ReadLibraryStamp(env.reader));
  if (StampOfLibrarySet(bytes) > stamp) KDB_RETURN_IF_ERROR(InstallLibraries(env, *set, bytes));
  return true;
}

}  // namespace kdb::exec

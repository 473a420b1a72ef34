// The scripts that a shard group knows by their digests: records of its state, the same on every
// replica (FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// Scripts from SCRIPT LOAD stay until SCRIPT FLUSH. Those from EVAL, and those loaded beyond the
// limit, make room for newer ones: the least recently used go first.
inline constexpr uint64_t kMaxEvaluatedScripts = 1000;
inline constexpr uint64_t kMaxEvaluatedBytes = 16 << 20;
inline constexpr uint64_t kMaxLoadedScripts = 10'000;
inline constexpr uint64_t kMaxLoadedBytes = 64 << 20;

// Of 40 hexadecimal digits in any case; empty: they are not.
std::string ParseDigest(std::string_view hex);

// Digests are the 20 bytes themselves. Errors are the engine's, or DATA_LOSS. For a script that is
// tried as a read, Use and AddEvaluated write nothing.
class ScriptStore {
 public:
  explicit ScriptStore(Environment& env) : env_(env) {}
  ~ScriptStore();

  // Whether one of them would have written, which ends the try.
  bool needs_log() const { return needs_log_; }

  static absl::StatusOr<bool> Find(const storage::Reader& state, std::string_view digest,
                                   std::string* text);

  // As Find. In the log it also keeps the script from being forgotten soon. The store owns
  // the text, until the next call.
  absl::StatusOr<bool> Use(std::string_view digest, std::string_view* text);

  // [first, second) of the records that hold the scripts' texts. A move copies them.
  static std::pair<std::string, std::string> TextKeys();
  // Whether this is such a record.
  static bool IsText(std::string_view key, std::string_view value);

  // --- For commands that write.
  // Adds the script of another group's record, which IsText. A loaded script stays loaded while
  // there is room.
  absl::Status AddCopy(std::string_view key, std::string_view value);
  absl::Status AddEvaluated(std::string_view digest, std::string_view text);
  // False: there is no room.
  absl::StatusOr<bool> AddLoaded(std::string_view digest, std::string_view text);
  void Clear();

 private:
  struct Record {
    uint64_t order = 0;  // among those that EVAL brought; 0: SCRIPT LOAD did
    std::string_view text;
    std::string bytes;  // hold the text after Read
  };
  struct Totals {
    uint64_t loaded = 0;
    uint64_t loaded_bytes = 0;
    uint64_t evaluated = 0;
    uint64_t evaluated_bytes = 0;
    uint64_t oldest = 1;  // order numbers: no evaluated script is below
    uint64_t next = 1;
  };

  static bool Decode(std::string_view bytes, Record* record);
  static absl::StatusOr<bool> Read(const storage::Reader& state, std::string_view digest,
                                   Record* record);
  void Write(std::string_view digest, uint64_t order, std::string_view text);
  absl::StatusOr<Totals> ReadTotals() const;
  void WriteTotals(const Totals& totals);
  absl::Status Refresh(std::string_view digest, const Record& record);
  absl::Status ForgetOldest(Totals* totals);
  absl::Status EndTry();

  Environment& env_;
  Record used_;
  bool needs_log_ = false;
};

}  // namespace kdb::exec

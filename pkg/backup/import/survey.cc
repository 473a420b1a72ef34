#include "pkg/backup/import/survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "pkg/backup/import/value_parts.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr size_t kMaxExamples = 5;
constexpr size_t kMaxModules = 100;
// A file with a right checksum has no duplicates, unless a faulty program wrote it. To keep memory
// bounded, only the first members of a huge collection are compared.
constexpr size_t kMaxComparedMembers = 1 << 20;

// Returns the reason that the record alone gives for leaving it out.
std::optional<std::string> ObstacleOf(const rdb::Record& record, const TargetLimits& limits) {
  if (record.what == rdb::Record::What::kLibrary) {
    if (!record.oversized) return std::nullopt;
    return "function libraries that are too large";
  }
  if (record.kind == rdb::Kind::kModule) return "keys of a module's type";
  if (record.kind == rdb::Kind::kArray) return "keys of the type array";
  if (record.database >= kDatabases)
    return fmt::format("keys in databases above {}", kDatabases - 1);
  if (record.oversized || record.text.size() > limits.key_bytes) {
    return fmt::format("keys with a name of more than {} bytes", limits.key_bytes);
  }
  return std::nullopt;
}

std::optional<std::string_view> UniqueNameOf(rdb::Kind kind, const rdb::Element& element) {
  if (kind == rdb::Kind::kSet) return std::get<rdb::Text>(element).bytes;
  if (kind == rdb::Kind::kSortedSet) return std::get<rdb::Scored>(element).member;
  if (kind == rdb::Kind::kHash) return std::get<rdb::Field>(element).name;
  return std::nullopt;
}

class Surveyor {
 public:
  Surveyor(rdb::Input& in, const TargetLimits& limits, int64_t now_ms)
      : reader_(in), limits_(limits), now_ms_(now_ms) {}

  absl::StatusOr<Survey> Run() {
    while (true) {
      KDB_ASSIGN_OR_RETURN(const rdb::Record* record, reader_.Next());
      switch (record->what) {
        case rdb::Record::What::kKey:
          KDB_RETURN_IF_ERROR(SurveyKey(*record));
          break;
        case rdb::Record::What::kLibrary:
          SurveyLibrary(*record);
          break;
        case rdb::Record::What::kModuleData:
          if (survey_.modules_with_data.size() < kMaxModules) {
            survey_.modules_with_data.insert(record->text);
          }
          break;
        case rdb::Record::What::kEnd:
          survey_.origin = reader_.origin();
          survey_.has_checksum = reader_.has_checksum();
          return std::move(survey_);
      }
    }
  }

 private:
  void SurveyLibrary(const rdb::Record& record) {
    const std::optional<std::string> reason = ObstacleOf(record, limits_);
    ++(reason ? survey_.obstacles[*reason].count : survey_.libraries);
  }

  absl::Status SurveyKey(const rdb::Record& record) {
    hashes_.clear();
    PartBound bound;
    const auto inspect = [&](const rdb::Element& element) {
      bound.Add(element);
      const std::optional<std::string_view> name = UniqueNameOf(record.kind, element);
      if (name && hashes_.size() < kMaxComparedMembers) {
        hashes_.push_back(std::hash<std::string_view>()(*name));
      }
      return absl::OkStatus();
    };
    KDB_ASSIGN_OR_RETURN(const rdb::Decoded decoded, reader_.ReadValue(inspect));
    std::ranges::sort(hashes_);
    if (std::ranges::adjacent_find(hashes_) != hashes_.end()) {
      return absl::DataLossError(fmt::format("the key {} at offset {} has a member twice",
                                             QuoteKey(record.text), record.offset));
    }
    std::optional<std::string> reason = ObstacleOf(record, limits_);
    const bool too_large = decoded.oversized || (record.kind != rdb::Kind::kString &&
                                                 bound.bytes() > limits_.argument_bytes);
    if (reason && record.kind == rdb::Kind::kModule && survey_.obstacles.size() < kMaxModules) {
      reason = "keys of the module type " + decoded.module_type;
    } else if (!reason && too_large) {
      reason = fmt::format("keys with a string or an element too large for max-bulk ({} bytes)",
                           limits_.argument_bytes);
      survey_.oversized_values.insert(record.offset);
    }
    if (reason) {
      Obstacle& obstacle = survey_.obstacles[*reason];
      if (++obstacle.count <= kMaxExamples) obstacle.examples.push_back(QuoteKey(record.text));
    } else if (decoded.elements > 0) {
      ++survey_.keys_by_database[record.database];
      if (record.expire_ms && *record.expire_ms <= now_ms_) ++survey_.expired_keys;
    }
    return absl::OkStatus();
  }

  rdb::FileReader reader_;
  const TargetLimits limits_;
  const int64_t now_ms_;
  Survey survey_;
  std::vector<size_t> hashes_;
};

absl::Status WithAdvice(const absl::Status& status) {
  const std::string cause(status.message());
  if (absl::IsOutOfRange(status)) {
    return absl::DataLossError(fmt::format(
        "the file is truncated: {}; copy it again after Redis has finished saving", cause));
  }
  if (absl::IsDataLoss(status)) {
    return absl::DataLossError(
        fmt::format("the file is damaged: {}; copy it again, or let Redis save a new one", cause));
  }
  if (absl::IsUnimplemented(status)) {
    return absl::UnimplementedError(fmt::format(
        "{}; either the file is damaged, or it has a type from after Redis 8.8 or Valkey 9.1: "
        "delete such keys at the source, and save again",
        cause));
  }
  return status;
}

}  // namespace

uint64_t Survey::keys() const {
  uint64_t sum = 0;
  for (const auto& [database, count] : keys_by_database) sum += count;
  return sum;
}

bool Survey::Omits(const rdb::Record& record, const TargetLimits& limits) const {
  return ObstacleOf(record, limits) ||
         (record.what == rdb::Record::What::kKey && oversized_values.contains(record.offset));
}

absl::StatusOr<Survey> SurveyFile(rdb::Input& in, const TargetLimits& limits, int64_t now_ms) {
  absl::StatusOr<Survey> survey = Surveyor(in, limits, now_ms).Run();
  if (!survey.ok()) return WithAdvice(survey.status());
  return survey;
}

std::string Describe(const Survey& survey) {
  std::string text = fmt::format("written by: {}\n", survey.origin);
  for (const auto& [database, count] : survey.keys_by_database) {
    text += fmt::format("keys in database {}: {}\n", database, count);
  }
  if (survey.expired_keys > 0) {
    text += fmt::format("keys that have already expired: {}\n", survey.expired_keys);
  }
  if (survey.libraries > 0) text += fmt::format("function libraries: {}\n", survey.libraries);
  if (!survey.has_checksum)
    text += "warning: the file has no checksum, so damage can go unnoticed\n";
  if (!survey.modules_with_data.empty()) {
    text += fmt::format("warning: ignoring what modules keep outside of keys: {}\n",
                        fmt::join(survey.modules_with_data, ", "));
  }
  for (const auto& [reason, obstacle] : survey.obstacles) {
    text += fmt::format("cannot import {}: {}", reason, obstacle.count);
    if (!obstacle.examples.empty()) {
      text += fmt::format(" ({}{})", fmt::join(obstacle.examples, ", "),
                          obstacle.count > obstacle.examples.size() ? ", ..." : "");
    }
    text += "\n";
  }
  return text;
}

std::string QuoteKey(std::string_view key) {
  constexpr size_t kShownBytes = 60;
  std::string text = "\"";
  for (const char byte : key.substr(0, kShownBytes)) {
    if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\') {
      text.push_back(byte);
    } else {
      text += fmt::format("\\x{:02x}", static_cast<uint8_t>(byte));
    }
  }
  return text + (key.size() > kShownBytes ? "\"..." : "\"");
}

}  // namespace kdb::backup

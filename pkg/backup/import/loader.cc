#include "pkg/backup/import/loader.h"

#include <algorithm>
#include <string>
#include <vector>

#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// Returns "0" for a key without an expiry. The cluster's clock decides whether a key has expired.
std::string ExpiryArgument(const rdb::Record& key) {
  return std::to_string(key.expire_ms ? std::max<int64_t>(*key.expire_ms, 1) : 0);
}

class Loader {
 public:
  Loader(rdb::Input& in, const Survey& survey, const LoadOptions& options, Pipeline& target)
      : reader_(in), survey_(survey), options_(options), target_(target) {}

  absl::Status Run() {
    while (true) {
      KDB_ASSIGN_OR_RETURN(const rdb::Record* record, reader_.Next());
      if (record->what == rdb::Record::What::kEnd) return target_.Drain();
      if (record->what == rdb::Record::What::kKey) KDB_RETURN_IF_ERROR(LoadKey(*record));
      if (record->what == rdb::Record::What::kLibrary) KDB_RETURN_IF_ERROR(LoadLibrary(*record));
    }
  }

 private:
  // Libraries precede the keys in a file. So if the cluster refuses one, no key is written.
  absl::Status LoadLibrary(const rdb::Record& library) {
    if (survey_.Omits(library, options_.limits)) return absl::OkStatus();
    args_ = {"FUNCTION", "LOAD"};
    if (options_.replaces_libraries) args_.emplace_back("REPLACE");
    args_.emplace_back(library.text);
    const std::string_view code = library.text;
    KDB_RETURN_IF_ERROR(target_.Post(args_, code.substr(0, code.find('\n'))));
    return target_.Drain();
  }

  absl::Status LoadKey(const rdb::Record& key) {
    if (survey_.Omits(key, options_.limits)) {
      return reader_.ReadValue([](const rdb::Element&) { return absl::OkStatus(); }).status();
    }
    KDB_RETURN_IF_ERROR(Select(key.database));
    if (key.kind == rdb::Kind::kString) {
      const auto set = [&](const rdb::Element& value) {
        return Set(key, std::get<rdb::Text>(value));
      };
      return reader_.ReadValue(set).status();
    }
    const auto restore = [&](const Part& part) { return Restore(key, part); };
    PartLimits limits = options_.parts;
    limits.bytes = std::min(limits.bytes, options_.limits.argument_bytes / 2);
    ValueParts parts(key.kind, limits, restore);
    const auto add = [&](const rdb::Element& element) { return parts.Add(element); };
    KDB_RETURN_IF_ERROR(reader_.ReadValue(add).status());
    return parts.Finish();
  }

  absl::Status Select(uint64_t database) {
    if (database == database_) return absl::OkStatus();
    database_ = database;
    const std::string number = std::to_string(database);
    args_ = {"SELECT", number};
    KDB_RETURN_IF_ERROR(target_.Post(args_, "SELECT " + number));
    return target_.Drain();
  }

  absl::Status Set(const rdb::Record& key, rdb::Text value) {
    const std::string expiry = ExpiryArgument(key);
    args_ = {"SET", key.text, value.bytes};
    if (key.expire_ms) args_.insert(args_.end(), {"PXAT", expiry});
    return target_.Post(args_, key.text);
  }

  // Only the last part has the expiry. Otherwise the key could expire between two parts, and come
  // back with the later ones alone.
  absl::Status Restore(const rdb::Record& key, const Part& part) {
    const std::string expiry = part.is_last ? ExpiryArgument(key) : "0";
    args_ = {"RESTORE", key.text, expiry, part.payload, part.is_first ? "REPLACE" : "APPEND",
             "ABSTTL"};
    return target_.Post(args_, key.text, part.elements);
  }

  rdb::FileReader reader_;
  const Survey& survey_;
  const LoadOptions& options_;
  Pipeline& target_;
  uint64_t database_ = 0;
  std::vector<std::string_view> args_;
};

}  // namespace

absl::Status LoadFile(rdb::Input& in, const Survey& survey, const LoadOptions& options,
                      Pipeline& target) {
  return Loader(in, survey, options, target).Run();
}

}  // namespace kdb::backup

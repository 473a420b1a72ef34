#include "operator/resources/settings.h"

#include <string>
#include <utility>

#include "pkg/base/size_text.h"

namespace kdb::resources {
namespace {

// The settings that are newer than release 0.8.0.
constexpr std::pair<const char*, const char*> kSettingVariables[] = {
    {"disable-commands", "KDB_DISABLE_COMMANDS"},
    {"finalize-after", "KDB_FINALIZE_AFTER"},
    {"ordered-deletes", "KDB_ORDERED_DELETES"}};

// The sizes of release 0.8.0. Only the name tells a size from a duration such as 5m.
constexpr const char* kSizeSettings[] = {
    "block-cache", "flush-log",  "hash-check-rate",  "key-cache",     "log-cache",
    "log-hold",    "log-keep",   "max-bulk",         "max-in-flight", "max-input-total",
    "max-key",     "max-output", "max-output-total", "max-queued",    "max-request",
    "memtable",    "op-memory",  "record-cache",     "segment-size",  "snapshot-rate",
    "value-cache"};

// Release 0.8.0 takes whole bytes, and KiB to TiB with up to three decimals. `size` is valid.
bool HasOldSpelling(const std::string& size) {
  const auto has = [&](const char* letters) { return size.find_first_of(letters) != size.npos; };
  if (!has("iI") || has("pP")) return !has(".kKmMgGtTpP");
  const size_t point = size.find('.');
  if (point == size.npos) return true;
  const size_t decimals = size.find_first_not_of("0123456789", point + 1) - point - 1;
  return size.find_first_of("0123456789") < point && decimals >= 1 && decimals <= 3;
}

}  // namespace

PodSettings SettingsForPod(const kube::Json& config) {
  PodSettings settings{.file = config, .variables = kube::Json::array()};
  for (const auto& [name, variable] : kSettingVariables) {
    const auto value = config.find(name);
    if (value == config.end()) continue;
    const std::string text = value->is_string() ? value->get<std::string>() : value->dump();
    settings.variables.push_back({{"name", variable}, {"value", text}});
    settings.file.erase(name);
  }
  for (const char* name : kSizeSettings) {
    const auto value = config.find(name);
    if (value == config.end() || !value->is_string()) continue;
    const auto text = value->get<std::string>();
    const absl::StatusOr<uint64_t> bytes = ParseSize(text);
    if (bytes.ok() && !HasOldSpelling(text)) settings.file[name] = std::to_string(*bytes);
  }
  return settings;
}

}  // namespace kdb::resources

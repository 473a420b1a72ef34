#include "operator/resources/settings.h"

#include <string>
#include <utility>

namespace kdb::resources {
namespace {

// Add each setting that the previous release lacks. Removing one changes the templates.
constexpr std::pair<const char*, const char*> kSettingVariables[] = {
    {"disable-commands", "KDB_DISABLE_COMMANDS"},
    {"finalize-after", "KDB_FINALIZE_AFTER"},
    {"ordered-deletes", "KDB_ORDERED_DELETES"}};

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
  return settings;
}

}  // namespace kdb::resources

// A program's settings: flags and the keys of a YAML file, of the same names, checked against their
// ranges. A flag overrides the file. An unknown or out-of-range setting is an error that names it.
// Values may be written in the ways that values.h and ParseSize list.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kdb::config {

// The variables bound must outlive it; they keep their values where neither flag nor file sets
// them.
class Settings {
 public:
  Settings(std::string program, std::string description, std::string version);
  ~Settings();

  // Of each value given, not of the default. The error says what is wrong with it.
  using Check = absl::Status (*)(const std::string&);

  // `name` in kebab-case: --name and `name:`. One without `help` is for tests: --help leaves it
  // out.
  void Add(const std::string& name, std::string* value, const std::string& help,
           Check check = nullptr);
  void Add(const std::string& name, bool* value, const std::string& help);
  void Add(const std::string& name, uint64_t* value, const std::string& help, uint64_t min,
           uint64_t max);
  void Add(const std::string& name, std::vector<std::string>* value, const std::string& help,
           Check check = nullptr);
  // A list whose items may have spaces. `value` gets the items of a YAML list joined by commas.
  void AddPhrases(const std::string& name, std::string* value, const std::string& help,
                  Check check);
  // One of `choices`.
  void AddChoice(const std::string& name, std::string* value, const std::string& help,
                 std::vector<std::string> choices);
  // 1 to 100.
  void AddPercent(const std::string& name, uint64_t* value, const std::string& help);
  void AddBytes(const std::string& name, uint64_t* value, const std::string& help, uint64_t min,
                uint64_t max);
  void AddDuration(const std::string& name, std::chrono::milliseconds* value,
                   const std::string& help, std::chrono::milliseconds min,
                   std::chrono::milliseconds max);
  // Takes the values of ParseDelay.
  void AddDelay(const std::string& name, std::optional<std::chrono::milliseconds>* value,
                const std::string& help);

  // Lets a variable give a setting that was added: KDB_FINALIZE_AFTER for finalize-after. The file
  // and the flag override the variable, and an empty variable counts as unset. Call this for every
  // new setting: after a rollback, the old release ignores the variable but refuses the flag.
  void AcceptVariable(const std::string& name);

  enum class Outcome { kRun, kExit };
  // kExit: --help or --version was asked for and printed to stdout. INVALID_ARGUMENT names the
  // setting.
  absl::StatusOr<Outcome> Parse(int argc, const char* const* argv);

  // The current value of each setting that --help lists, by name, as a flag would spell it.
  std::map<std::string, std::string> Values() const;
  // Whether a flag, the file or a variable gave this setting.
  bool IsGiven(const std::string& name) const { return given_.contains(name); }

 private:
  struct Setting;
  enum class Kind { kText, kSwitch, kNumber, kList, kPhrases, kPercent, kSize, kDuration };

  void AddSetting(const std::string& name, const std::string& help,
                  std::function<std::string()> show,
                  std::function<absl::Status(const std::vector<std::string>&)> set, Kind kind);
  absl::Status ParseVariables();
  absl::Status ParseFile(const std::string& path);
  const Setting* Find(const std::string& name) const;
  absl::Status Set(const Setting& setting, const std::vector<std::string>& values,
                   const std::string& where);

  std::string program_;
  std::string description_;
  std::string version_;
  std::vector<std::unique_ptr<Setting>> settings_;
  std::set<std::string> given_;
};

}  // namespace kdb::config

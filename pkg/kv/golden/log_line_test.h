// For the golden logs: one line of a log in testdata. README.md lists the kinds and their options.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::kv::golden {

// Returns the text before the separator, and removes both from `text`.
inline std::string_view Take(std::string_view separator, std::string_view& text) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + separator.size(), text.size()));
  return part;
}

inline std::vector<std::string_view> Split(std::string_view separator, std::string_view text) {
  std::vector<std::string_view> parts;
  while (!text.empty()) parts.push_back(Take(separator, text));
  return parts;
}

// "kind option=value ... rest". It points into the texts that it was given.
class Line {
 public:
  // `defaults` is another line, whose options count unless this one has them too.
  explicit Line(std::string_view text, std::string_view defaults = {}) : kind_(Take(" ", text)) {
    Take(" ", defaults);
    TakeOptions(defaults);
    TakeOptions(text);
    rest_ = text;
  }

  std::string_view kind() const { return kind_; }
  std::string_view rest() const { return rest_; }
  bool Has(std::string_view option) const { return options_.contains(option); }
  std::string_view Text(std::string_view option) const { return options_.at(option); }
  std::string_view Text(std::string_view option, std::string_view otherwise) const {
    return Has(option) ? Text(option) : otherwise;
  }
  template <typename T>
  T Number(std::string_view option, T otherwise) const {
    return Has(option) ? static_cast<T>(std::stoll(std::string(Text(option)))) : otherwise;
  }

 private:
  void TakeOptions(std::string_view& text) {
    while (text.substr(0, text.find(' ')).find('=') != text.npos) {
      std::string_view value = Take(" ", text);
      const std::string_view option = Take("=", value);
      options_[option] = value;
    }
  }

  std::string_view kind_;
  std::map<std::string_view, std::string_view> options_;
  std::string_view rest_;
};

}  // namespace kdb::kv::golden

#include "pkg/testing/commands/form_file.h"

#include <algorithm>
#include <charconv>
#include <deque>
#include <string>

#include "pkg/base/check.h"

namespace kdb::testing {
namespace {

constexpr std::string_view kFormFile =
#include "pkg/testing/commands/forms.inc"
    ;

std::string_view Trimmed(std::string_view text, std::string_view leading = " ") {
  text.remove_prefix(std::min(text.find_first_not_of(leading), text.size()));
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

// Splits at a separator outside of quotes.
std::vector<std::string_view> Parts(std::string_view text, std::string_view separator) {
  std::vector<std::string_view> parts;
  size_t begin = 0;
  bool quoted = false;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') quoted = !quoted;
    if (quoted || at < begin || !text.substr(at).starts_with(separator)) continue;
    parts.push_back(text.substr(begin, at - begin));
    begin = at + separator.size();
  }
  KDB_CHECK(!quoted, "a quote is not closed: {}", text);
  parts.push_back(text.substr(begin));
  return parts;
}

// Removes a leading "5:" and returns its number, or 1.
size_t TakeWeight(std::string_view* text) {
  const size_t end = text->find_first_not_of("0123456789");
  if (end == 0 || end == text->npos || (*text)[end] != ':') return 1;
  size_t weight = 0;
  std::from_chars(text->data(), text->data() + end, weight);
  *text = Trimmed(text->substr(end + 1));
  return weight;
}

class FormFile {
 public:
  explicit FormFile(std::string_view text) {
    std::string entry;
    while (!text.empty()) {
      const std::string_view line = text.substr(0, text.find('\n'));
      text.remove_prefix(std::min(line.size() + 1, text.size()));
      entry += Trimmed(line);
      if (text.starts_with(' ')) {
        entry += ' ';
        continue;
      }
      if (!entry.empty() && entry[0] != '#') Read(texts_.emplace_back(entry));
      entry.clear();
    }
  }

  const FormClass* Find(std::string_view name) const {
    const auto found = classes_.find(name);
    return found == classes_.end() ? nullptr : &found->second;
  }

 private:
  void Read(std::string_view entry) {
    if (entry.starts_with('[') && entry.ends_with(']')) {
      section_ = FormWords(entry.substr(1, entry.size() - 2));
      return;
    }
    KDB_CHECK(!section_.empty(), "no class is named before {}", entry);
    const std::vector<std::string_view> words = FormWords(entry);
    if (words.size() < 3 || (words[1] != "=" && words[1] != ":=")) return AddForms(entry);
    Define(words[0], words[1] == ":=", entry.substr(words[2].data() - entry.data()));
  }

  void Define(std::string_view name, bool kept, std::string_view alternatives) {
    for (std::string_view alternative : Parts(alternatives, " / ")) {
      const size_t weight = TakeWeight(&alternative);
      for (const std::string_view form_class : section_) {
        Definition& definition = classes_[form_class].definitions[name];
        definition.kept = kept;
        definition.alternatives.insert(definition.alternatives.end(), weight, alternative);
      }
    }
  }

  void AddForms(std::string_view entry) {
    const size_t weight = TakeWeight(&entry);
    const std::string mark = entry.starts_with('!') ? "!" : "";
    entry.remove_prefix(mark.size());
    const std::string_view names = entry.substr(0, entry.find(' '));
    for (const std::string_view name : Parts(names, "|")) {
      std::string& form = texts_.emplace_back(mark);
      form.append(name).append(entry.substr(names.size()));
      for (const std::string_view form_class : section_) {
        std::vector<std::string_view>& forms = classes_[form_class].forms;
        forms.insert(forms.end(), weight, form);
      }
    }
  }

  std::deque<std::string> texts_;  // all views point into these
  std::vector<std::string_view> section_;
  std::map<std::string_view, FormClass> classes_;
};

}  // namespace

const FormClass* FindFormClass(std::string_view name) {
  static const FormFile kFile(kFormFile);
  return kFile.Find(name);
}

Forms FormsOf(std::string_view name) {
  const FormClass* form_class = FindFormClass(name);
  KDB_CHECK(form_class != nullptr, "forms.txt has no class {}", name);
  return form_class->forms;
}

std::vector<std::string_view> FormWords(std::string_view text) {
  std::vector<std::string_view> words = Parts(text, " ");
  std::erase(words, std::string_view());
  return words;
}

std::vector<std::string_view> Steps(std::string_view form) {
  std::vector<std::string_view> steps = Parts(form, ";");
  for (std::string_view& step : steps) step = Trimmed(step, " *&!");
  return steps;
}

std::string_view MainStep(std::string_view form) {
  for (const std::string_view step : Parts(form, ";")) {
    if (Trimmed(step).starts_with('*')) return Trimmed(step, " *");
  }
  return Steps(form).back();
}

}  // namespace kdb::testing

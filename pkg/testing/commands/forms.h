// Turns forms, such as "lpos $L $m ?rank,$i", into commands. forms.txt describes their grammar.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/testing/commands/form_file.h"

namespace kdb::testing {

// Not thread-safe.
class FormExpander {
 public:
  // Hashes, sets and sorted sets get up to `members` different ones. The placeholders that
  // `form_class` defines in forms.txt replace the built-in ones of the same name.
  FormExpander(uint64_t seed, uint64_t members, std::string_view form_class);
  virtual ~FormExpander() = default;

  // Returns the words of one step.
  std::vector<std::string> Expand(std::string_view step);

 protected:
  // Appends a plain word, or the value of a built-in placeholder.
  virtual void Append(const std::string& word, std::vector<std::string>* args);
  // Forgets the values of the placeholders that are defined with ":=".
  void BeginForm() { kept_.clear(); }
  std::string Value(char kind);
  std::string Member();
  std::string Pick(std::string_view choices);
  std::string Between(int64_t low, int64_t high);

  Random random_;
  const uint64_t members_;
  uint64_t stream_ms_ = 1;  // of the newest id

 private:
  void ExpandGroup(std::string_view word, std::vector<std::string>* args);
  void AppendChoice(const std::string& word, std::vector<std::string>* args);
  std::vector<std::string> Defined(const std::string& name, const Definition& definition);
  std::string Literal(std::string_view text);
  std::string Inserted(std::string_view text);
  uint64_t TakeCount(std::string_view* text);
  std::string Number(std::string_view range);
  std::string StreamValue(char kind, bool odd);

  const FormClass* form_class_;
  std::map<std::string, std::vector<std::string>> kept_;
};

}  // namespace kdb::testing

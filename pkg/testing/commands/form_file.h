// Reads forms.txt, which the build embeds. That file describes its grammar. A mistake in it is a
// crash. All functions are thread-safe, and what they return of the file stays valid.
#pragma once

#include <map>
#include <span>
#include <string_view>
#include <vector>

namespace kdb::testing {

using Forms = std::span<const std::string_view>;

struct Definition {
  bool kept = false;                           // it has one value in all steps of a form
  std::vector<std::string_view> alternatives;  // each as often as its weight says
};

struct FormClass {
  std::vector<std::string_view> forms;  // in the file's order, each as often as its weight says
  std::map<std::string_view, Definition> definitions;  // by name, with the "$"
};

// Returns nullptr if the file has no such class.
const FormClass* FindFormClass(std::string_view name);
// The class must exist.
Forms FormsOf(std::string_view name);

// Splits at spaces outside of quotes. A quoted word keeps its quotes.
std::vector<std::string_view> FormWords(std::string_view text);
// The steps of a form, without their marks.
std::vector<std::string_view> Steps(std::string_view form);
// The step with the form's own command, without its mark.
std::string_view MainStep(std::string_view form);

}  // namespace kdb::testing

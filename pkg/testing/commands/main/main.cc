// kdb-draw gives the commands of forms.txt to tests in other languages.
//
//   kdb-draw forms CLASS        prints the forms, each as often as its weight says
//   kdb-draw draw CLASS SEED    answers each form on stdin with one line of drawn commands
//
// CLASS is chaos, executors or proxies. Tabs separate the steps of a line, and spaces separate
// their arguments. Arguments are percent-encoded, and may be empty.
#include <fmt/format.h>

#include <chrono>
#include <iostream>

#include "absl/strings/numbers.h"
#include "pkg/testing/commands/command_drawer.h"
#include "pkg/testing/commands/odd_drawer.h"

namespace kdb::testing {
namespace {

using Commands = std::vector<std::vector<std::string>>;

std::string Encoded(const Commands& commands) {
  std::string line;
  for (const std::vector<std::string>& command : commands) {
    for (const std::string& arg : command) {
      for (const char c : arg) {
        if (c > ' ' && c <= '~' && c != '%') {
          line += c;
        } else {
          line += fmt::format("%{:02x}", static_cast<unsigned char>(c));
        }
      }
      line += ' ';
    }
    if (!line.empty()) line.back() = '\t';
  }
  if (!line.empty()) line.pop_back();
  return line;
}

void Answer(const std::function<Commands(std::string_view)>& draw) {
  for (std::string form; std::getline(std::cin, form);) {
    std::cout << Encoded(draw(form)) << '\n' << std::flush;
  }
}

void Draw(std::string_view form_class, uint64_t seed) {
  if (form_class != "chaos") {
    OddDrawer drawer(seed, form_class);
    return Answer([&](std::string_view form) { return Commands{drawer.Draw(form)}; });
  }
  CommandDrawer drawer(seed, ChaosOptions());
  Answer([&](std::string_view form) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return drawer.DrawSteps(form, now / std::chrono::milliseconds(1));
  });
}

int Main(const std::vector<std::string>& args) {
  const bool known =
      args.size() > 1 && (args[1] == "chaos" || args[1] == "executors" || args[1] == "proxies");
  uint64_t seed = 0;
  if (known && args[0] == "forms" && args.size() == 2) {
    const auto forms = args[1] == "chaos" ? ChaosForms() : FindFormClass(args[1])->forms;
    for (const std::string_view form : forms) std::cout << form << '\n';
  } else if (known && args[0] == "draw" && args.size() == 3 && absl::SimpleAtoi(args[2], &seed)) {
    Draw(args[1], seed);
  } else {
    std::cerr << "usage: kdb-draw forms CLASS; kdb-draw draw CLASS SEED; "
                 "CLASS is chaos, executors or proxies\n";
    return 2;
  }
  return 0;
}

}  // namespace
}  // namespace kdb::testing

int main(int argc, char** argv) { return kdb::testing::Main({argv + 1, argv + argc}); }

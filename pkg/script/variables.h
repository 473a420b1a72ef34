// The variables that one function can name while it is compiled. Local number i is in register i.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "pkg/script/program.h"
#include "pkg/script/text/lexer.h"

namespace kdb::script {

// Throws SyntaxError when a function has too many locals or upvalues.
class Variables {
 public:
  // `outer` belongs to the enclosing function, or is null. `line` is where the function begins, or
  // 0 for the main one. All outlive it.
  Variables(Variables* outer, const Lexer& lexer, Prototype& prototype, int line)
      : outer_(outer), lexer_(lexer), upvalues_(prototype.upvalues), line_(line) {}

  // A new local stays invisible until Reveal: in `local x = x`, the second x is the older one.
  void Declare(std::string_view name);
  void Reveal() { visible_ = static_cast<int>(locals_.size()); }
  int visible() const { return visible_; }
  // Ends the scope of the locals from number `first` on.
  void Forget(int first);
  // Whether a function that was compiled so far uses a local from number `first` on.
  bool AnyShared(int first) const;

  // Returns a local's register or an upvalue's index, or nothing for a global. A local of an
  // enclosing function becomes an upvalue of this one, and of all in between.
  std::optional<UpvalueSource> Resolve(std::string_view name);

 private:
  struct Local {
    std::string_view name;
    bool shared = false;
  };

  [[noreturn]] void FailTooMany(size_t limit, std::string_view what) const;

  Variables* const outer_;
  const Lexer& lexer_;
  std::vector<UpvalueSource>& upvalues_;
  const int line_;
  std::vector<Local> locals_;
  int visible_ = 0;
};

}  // namespace kdb::script

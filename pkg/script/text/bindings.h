// The values that a script's variables can have. All variables with one name count as one.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/script/text/tokens.h"

namespace kdb::script {

class Bindings {
 public:
  // `tokens` must outlive it.
  explicit Bindings(const Tokens& tokens);

  // Whether KEYS is always the caller's table, unchanged.
  bool KeysStayIntact() const;
  // Whether each value of the expression [begin, end) is an element of KEYS, or something that
  // redis.call refuses, such as nil. It assumes KeysStayIntact().
  bool IsKey(size_t begin, size_t end) const;

  // The position after `redis.call`, `redis.pcall` or an alias that begins here; otherwise `at`.
  size_t AfterCaller(size_t at) const;
  // Whether this is the first token of either side of `local alias = redis.call`.
  bool DeclaresAlias(size_t at) const { return roles_[at] == Role::kAlias; }

 private:
  enum class Role : char { kNone, kBindsKey, kBindsOther, kAlias };

  void ReadLocal(size_t first_name);
  void ReadFunction(size_t after_keyword);
  size_t BindList(size_t first_name);

  bool IsBuiltin(size_t at, std::string_view name) const;
  bool IsRedisCall(size_t at) const;
  bool IsElement(size_t begin, size_t end) const;
  bool UnpacksKeys(size_t at) const;
  bool LoopsOverKeys(size_t in) const;
  bool OnlyReadsKeys(size_t at) const;

  const Tokens& tokens_;
  std::vector<Role> roles_;                                      // by position
  absl::flat_hash_map<std::string_view, bool> holds_only_keys_;  // has every name that is bound
  absl::flat_hash_set<std::string_view> aliases_;
};

}  // namespace kdb::script

#include "pkg/script/text/bindings.h"

namespace kdb::script {
namespace {

// These have a value without a binding in the text. Outside its scope, any other name is a global
// that redis.call refuses, or an error.
constexpr std::string_view kPredefined[] = {"_VERSION", "self", "arg"};

// Whether the token cannot continue the expression before it.
bool EndsValue(int kind) {
  const bool is_keyword = kind >= kAnd && kind <= kWhile;
  if (is_keyword) return kind != kAnd && kind != kOr;
  return kind == ',' || kind == ';' || kind == kName || kind == kEndOfText;
}

}  // namespace

Bindings::Bindings(const Tokens& tokens) : tokens_(tokens), roles_(tokens.size()) {
  for (const std::string_view name : kPredefined) holds_only_keys_[name] = false;
  for (size_t at = 0; at < tokens.size(); ++at) {
    const int kind = tokens.kind(at);
    if (kind == kLocal) ReadLocal(at + 1);
    if (kind == kFunctionWord) ReadFunction(at + 1);
    // KeysStayIntact checks this loop again, when it is known whether its iterator is replaced.
    if (kind == kForWord && tokens.kind(at + 2) == ',' && LoopsOverKeys(at + 4))
      roles_[at + 3] = Role::kBindsKey;
    if (kind == kName && (roles_[at] != Role::kNone || tokens.EndsTarget(at + 1))) {
      holds_only_keys_.try_emplace(tokens.text(at), true).first->second &=
          roles_[at] == Role::kBindsKey;
    }
  }
}

// Returns the position after the list of names.
size_t Bindings::BindList(size_t first_name) {
  size_t at = first_name;
  for (; tokens_.kind(at) == kName; at += 2) {
    roles_[at] = Role::kBindsOther;
    if (tokens_.kind(at + 1) != ',') return at + 1;
  }
  return at;
}

// Pairs names with values, up to the first value that has an operator.
void Bindings::ReadLocal(size_t first_name) {
  const size_t sign = BindList(first_name);
  if (tokens_.kind(sign) != '=') return;
  for (size_t name = first_name, value = sign + 1; name < sign; name += 2) {
    size_t end = tokens_.After(value);
    while (tokens_.AfterSuffix(end) != end) end = tokens_.AfterSuffix(end);
    if (!EndsValue(tokens_.kind(end))) return;
    if (IsElement(value, end)) roles_[name] = Role::kBindsKey;
    if (IsRedisCall(value) && end == value + 3) {
      roles_[name] = roles_[value] = Role::kAlias;
      aliases_.insert(tokens_.text(name));
    }
    if (tokens_.kind(end) != ',') return;
    value = end + 1;
  }
}

void Bindings::ReadFunction(size_t after_keyword) {
  size_t at = BindList(after_keyword);
  while (tokens_.kind(at + 1) == Tokens::kField) at += 2;
  BindList(at + 1);
}

bool Bindings::IsBuiltin(size_t at, std::string_view name) const {
  return tokens_.IsVariable(at, name) && !holds_only_keys_.contains(name);
}

bool Bindings::IsRedisCall(size_t at) const {
  return tokens_.kind(at) == kName && IsRedis(tokens_.text(at)) && tokens_.kind(at + 1) == '.' &&
         (tokens_.text(at + 2) == "call" || tokens_.text(at + 2) == "pcall");
}

size_t Bindings::AfterCaller(size_t at) const {
  if (IsRedisCall(at)) return at + 3;
  return tokens_.kind(at) == kName && aliases_.contains(tokens_.text(at)) ? at + 1 : at;
}

bool Bindings::IsElement(size_t begin, size_t end) const {
  return tokens_.IsVariable(begin, "KEYS") && tokens_.kind(begin + 1) == '[' &&
         tokens_.After(begin + 1) == end;
}

bool Bindings::UnpacksKeys(size_t at) const {
  return IsBuiltin(at, "unpack") && tokens_.kind(at + 1) == '(' &&
         tokens_.IsVariable(at + 2, "KEYS") &&
         (tokens_.kind(at + 3) == ')' || tokens_.kind(at + 3) == ',');
}

// ipairs and pairs return their table, which stays hidden only in the head of a loop.
bool Bindings::LoopsOverKeys(size_t in) const {
  return tokens_.kind(in) == kIn && (IsBuiltin(in + 1, "ipairs") || IsBuiltin(in + 1, "pairs")) &&
         tokens_.kind(in + 2) == '(' && tokens_.IsVariable(in + 3, "KEYS") &&
         tokens_.kind(in + 4) == ')' && tokens_.kind(in + 5) == kDo;
}

bool Bindings::OnlyReadsKeys(size_t at) const {
  const size_t next = at + 1;
  if (tokens_.kind(next) == '[') return !tokens_.EndsTarget(tokens_.After(next));
  // `^` binds tighter than `#`, and would pass the table to a metamethod.
  if (tokens_.kind(at - 1) == '#')
    return tokens_.kind(next) != '^' && tokens_.AfterSuffix(next) == next;
  return UnpacksKeys(at - 2) || LoopsOverKeys(at - 3);
}

bool Bindings::KeysStayIntact() const {
  for (size_t at = 0; at < tokens_.size(); ++at) {
    if (tokens_.IsVariable(at, "KEYS") && !OnlyReadsKeys(at)) return false;
  }
  return true;
}

bool Bindings::IsKey(size_t begin, size_t end) const {
  if (tokens_.kind(begin) == kName && end == begin + 1) {
    const auto found = holds_only_keys_.find(tokens_.text(begin));
    return found != holds_only_keys_.end() && found->second;
  }
  return IsElement(begin, end) || (UnpacksKeys(begin) && tokens_.After(begin + 1) == end);
}

}  // namespace kdb::script

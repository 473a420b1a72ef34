#include "pkg/script/text/footprint.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/redis/command.h"
#include "pkg/script/text/bindings.h"
#include "pkg/script/text/tokens.h"

namespace kdb::script {
namespace {

// The arguments of one redis.call. Position 0 is the command's name.
class CallSite {
 public:
  CallSite(const Tokens& tokens, const Bindings& bindings, size_t parenthesis) {
    const size_t close = tokens.After(parenthesis) - 1;
    for (size_t begin = parenthesis + 1; begin < close;) {
      size_t end = begin;
      while (end < close && tokens.kind(end) != ',') end = tokens.After(end);
      const int last = tokens.kind(end - 1);
      const bool is_literal = end == begin + 1 && (last == kStringToken || last == kNumberToken);
      arguments_.push_back({is_literal ? tokens.text(begin) : "", bindings.IsKey(begin, end)});
      expands_ =
          !is_literal && (last == ')' || last == '}' || last == kStringToken || last == kDots);
      begin = end + 1;
    }
  }

  // Returns nullptr if the text does not name a known command.
  const redis::Command* FindRow() const {
    const redis::Command* command = redis::FindCommand(Literal(0));
    if (command == nullptr || command->subcommands.empty()) return command;
    return redis::FindSubcommand(*command, Literal(1));
  }

  // Whether only elements of KEYS can stand at the positions of `spec`.
  bool Satisfies(const redis::KeySpec& spec) const {
    if (spec.flags == 0) return true;
    if (spec.first == 0 || !spec.keyword.empty()) return false;
    if (spec.counted) {
      const std::optional<int> keys = Count(spec.first);
      return keys && AreKeys(spec.first + 1, spec.first + *keys * spec.step, spec.step);
    }
    if (spec.last >= 0) return AreKeys(spec.first, spec.last, spec.step);
    return AreKeys(spec.first, expands_ ? INT32_MAX : size() + spec.last, spec.step);
  }

 private:
  struct Argument {
    std::string_view literal;  // empty if the argument is computed
    bool is_key;
  };

  int size() const { return static_cast<int>(arguments_.size()); }
  std::string_view Literal(int at) const {
    return at < size() ? arguments_[static_cast<size_t>(at)].literal : "";
  }

  std::optional<int> Count(int at) const {
    const std::string_view text = Literal(at);
    uint16_t count = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return count;
  }

  bool AreKeys(int first, int last, int step) const {
    for (int at = first; at <= last; at += step) {
      if (at >= size()) return !expands_ || arguments_.back().is_key;
      if (!arguments_[static_cast<size_t>(at)].is_key) return false;
    }
    return true;
  }

  std::vector<Argument> arguments_;
  bool expands_ = false;  // the last one may be a call or `...`, with any number of values
};

bool StaysInDatabase(const redis::Command& command) {
  return command.reach == redis::Reach::kSelected && !command.is(redis::kSelects);
}

// True for PUBLISH, TIME and PING, but not for DBSIZE or INFO.
bool IgnoresData(const redis::Command& command) {
  return (command.flags & redis::kPubSub) != 0 ||
         (command.route == redis::Route::kProxy && (command.flags & redis::kFast) != 0);
}

bool UsesNamedKeys(const redis::Command& command, const CallSite& call) {
  if (!StaysInDatabase(command) || command.is(redis::kDerivesKeys) || command.find_keys != nullptr)
    return false;
  if (!command.has_keys()) return IgnoresData(command);
  return std::all_of(command.keys.begin(), command.keys.end(),
                     [&](const redis::KeySpec& spec) { return call.Satisfies(spec); });
}

bool HidesCalls(const Tokens& tokens, size_t variable) {
  const std::string_view name = tokens.text(variable);
  return IsWayAround(name) || (IsRedis(name) && tokens.kind(variable + 1) != '.');
}

TextFootprint Prove(const Tokens& tokens) {
  const Bindings bindings(tokens);
  TextFootprint footprint{.named_keys = bindings.KeysStayIntact(),
                          .own_database = true,
                          .announces = false,
                          .deletes = false};
  for (size_t at = 0; at < tokens.size(); ++at) {
    if (tokens.kind(at) != kName) continue;
    if (HidesCalls(tokens, at)) return {};
    const size_t after = bindings.AfterCaller(at);
    if (after == at || bindings.DeclaresAlias(at)) continue;
    if (tokens.kind(after) != '(') return {};
    const CallSite call(tokens, bindings, after);
    const redis::Command* command = call.FindRow();
    if (command == nullptr) return {};  // a newer server may know it
    footprint.named_keys &= UsesNamedKeys(*command, call);
    footprint.own_database &= StaysInDatabase(*command);
    footprint.announces |= command->is(redis::kPushes) || command->is(redis::kNamesChannels);
    footprint.deletes |= command->is(redis::kDeletes);
  }
  return footprint;
}

}  // namespace

TextFootprint FootprintOf(std::string_view source) {
  if (source.size() > kMaxProvenBytes) return {};
  const std::optional<Tokens> tokens = Tokens::Read(source);
  return tokens ? Prove(*tokens) : TextFootprint();
}

}  // namespace kdb::script

#include "pkg/testing/commands/odd_drawer.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "pkg/base/check.h"
#include "pkg/base/sha1.h"
#include "pkg/redis/command.h"
#include "pkg/redis/dump_payload.h"

namespace kdb::testing {

std::vector<std::string> OddDrawer::Draw(std::string_view form) {
  BeginForm();
  std::vector<std::string> args = Expand(MainStep(form));
  const redis::Command* row = args.empty() ? nullptr : redis::FindCommand(args[0]);
  KDB_CHECK(row != nullptr, "the command table lacks {}", form);
  const size_t names = args.size() > 1 && redis::FindSubcommand(*row, args[1]) != nullptr ? 2 : 1;
  for (size_t i = 0; i < names; ++i) args[i] = AnyCase(args[i]);
  if (!form.starts_with('!')) Spoil(names, &args);
  return args;
}

void OddDrawer::Spoil(size_t first, std::vector<std::string>* args) {
  if (random_.OneIn(40) && args->size() > first) args->pop_back();
  if (random_.OneIn(60)) args->push_back(Expand("$odd")[0]);
  if (random_.OneIn(50) && args->size() > first) {
    const size_t at = first + random_.Uniform(args->size() - first);
    (*args)[at] = Expand("$odd")[0];
  }
}

void OddDrawer::Append(const std::string& word, std::vector<std::string>* args) {
  if (word.starts_with('$')) return args->push_back(Placeholder(word));
  args->push_back(std::ranges::all_of(word, absl::ascii_isupper) ? AnyCase(word) : word);
}

std::string OddDrawer::Placeholder(const std::string& word) {
  if (word == "$byte") return {static_cast<char>(random_.Uniform(256))};
  if (word == "$dump") return redis::EncodeDump(Expand("$value")[0]);
  if (word == "$damaged_dump") return Damaged(Placeholder("$dump"));
  if (word == "$kept_digest") return Sha1Hex(Expand("$kept_script")[0]);
  KDB_CHECK(word == "$later", "unknown placeholder {}", word);
  later_ = (later_ + 7919) % 100'003;  // a prime step, so that all differ for a long time
  return std::to_string(100'000 + later_ * 100);
}

std::string OddDrawer::AnyCase(std::string word) {
  const uint64_t style = random_.Uniform(4);
  for (char& c : word) {
    const bool upper = style == 0 || (style == 1 && random_.OneIn(2));
    c = upper ? absl::ascii_toupper(c) : absl::ascii_tolower(c);
  }
  return word;
}

std::string OddDrawer::Damaged(std::string payload) {
  switch (random_.Uniform(4)) {
    case 0:
      return payload.substr(0, payload.size() - 1);
    case 1:  // Without only its first byte, a 0, the checksum would still be right.
      return payload.substr(2);
    case 2:
      return payload + "x";
    default:
      payload[random_.Uniform(payload.size())] ^= 1;
      return payload;
  }
}

}  // namespace kdb::testing

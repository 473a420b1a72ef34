// Any ACL file, and any rules: they are refused, or their canonical text parses to the same user.
// Bytes that are no text stand for words.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_split.h"
#include "pkg/acl/acl_file.h"
#include "pkg/base/check.h"

namespace kdb::acl {
namespace {

constexpr std::string_view kFuzzWords =
    "\nuser a ,\r\nuser b , on, off, nopass, reset, resetkeys, allkeys, resetchannels, >p, <p, ~*, "
    "~k*, %R~*, %W~*, %RW~, &*, &c?, +@all, -@all, +@read, -@write, +get, -set, +select|, +client, "
    "-client|kill, +sort, +debug, (,(,), clearselectors, db=0, db=1, resetdbs, alldbs, "
    "-@json, -@blocking, +wait,\n1) \"user c ,\",\\x";

std::string ExpandWords(std::string_view in) {
  static const std::vector<std::string> kWords = absl::StrSplit(std::string(kFuzzWords), ',');
  std::string text;
  for (const char c : in) {
    const auto byte = static_cast<uint8_t>(c);
    text += byte >= 128 ? kWords[byte % kWords.size()] : std::string(1, c);
  }
  return text;
}

void CheckRoundTrip(const User& user) {
  for (const Source source : {Source::kPerson, Source::kStored}) {
    const absl::StatusOr<User> again = User::Parse(user.Text(), source);
    KDB_CHECK(again.ok() && again->Text() == user.Text(), "{}", user.Text());
    for (const std::string_view call : {"get k", "set k v get", "select 0", "client kill x",
                                        "sort k by w* store d", "publish c1 m", "mget k l"}) {
      const std::vector<std::string_view> args = SplitRules(call);
      const redis::Command* command = nullptr;
      KDB_CHECK(redis::Resolve(args, &command).ok());
      KDB_CHECK(user.Check(*command, args) == again->Check(*command, args), "{}", user.Text());
      KDB_CHECK(user.CheckSortPatterns(*command, args) == again->CheckSortPatterns(*command, args));
    }
  }
}

void FuzzRules(const std::string& text) {
  if (const auto users = ParseAclFile(text); users.ok()) {
    for (const NamedUser& named : *users) CheckRoundTrip(named.user);
  }
  if (const auto stored = User::Parse(text, Source::kStored); stored.ok()) stored->Text();
  // One rule at a time, so that a bad one does not hide the others. A rule may have other blanks.
  User user;
  const std::vector<std::string> rules = absl::StrSplit(text, ' ');
  for (const std::string_view rule : rules) user.Apply({&rule, 1}).IgnoreError();
  CheckRoundTrip(user);
}

}  // namespace
}  // namespace kdb::acl

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kdb::acl::FuzzRules(kdb::acl::ExpandWords({reinterpret_cast<const char*>(data), size}));
  return 0;
}

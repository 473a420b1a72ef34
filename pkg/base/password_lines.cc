#include "pkg/base/password_lines.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"

namespace kdb {
namespace {

// Generated passwords may begin with any sign, but have no spaces. Comments usually have some.
bool IsCommentLine(std::string_view line, bool alone) {
  const std::string_view word = line.substr(0, line.find_first_of(" \t"));
  const bool is_marker = std::ranges::all_of(word, absl::ascii_ispunct);
  if (word != line) {
    return is_marker || word.starts_with('#') || word.starts_with(';') || word.starts_with("//");
  }
  if (alone) return word.find_first_not_of("#-") == std::string_view::npos;
  return is_marker || word.starts_with('#');
}

bool IsBase64Text(std::string_view text) {
  return std::ranges::all_of(
      text, [](char c) { return absl::ascii_isalnum(c) || c == '+' || c == '/' || c == '='; });
}

// openssl wraps after 64 characters, and base64 after 76. A longer end has at least 56 random bits.
bool EndsWrappedBase64(std::string_view previous, std::string_view line) {
  return (previous.size() == 64 || previous.size() == 76) && IsBase64Text(previous) &&
         !previous.ends_with('=') && !std::ranges::all_of(previous, absl::ascii_isxdigit) &&
         (line.size() == 4 || line.size() == 8) && IsBase64Text(line);
}

}  // namespace

absl::StatusOr<PasswordLines> ParsePasswordLines(std::string_view content) {
  KDB_ASSIGN_OR_RETURN(const std::string_view text, TextOf(content));
  if (text.find('\0') != std::string_view::npos) {
    return absl::InvalidArgumentError(
        "it has NUL bytes, as a crash may leave them; write it again");
  }
  const std::vector<std::string_view> lines = LinesOf(text);
  const bool alone = std::ranges::count(lines, false, [](std::string_view line) {
                       return Trim(line).empty();
                     }) == 1;
  PasswordLines found;
  std::vector<size_t> comments;
  std::vector<std::string> ignored;
  for (size_t i = 0; i < lines.size(); ++i) {
    const std::string_view line = Trim(lines[i]);
    if (line.empty()) continue;
    if (IsCommentLine(line, alone)) {
      if (alone) {
        return absl::InvalidArgumentError(
            "it has no password: its only line looks like a comment; add the password, or choose "
            "one that begins with a letter or digit");
      }
      comments.push_back(i + 1);
    } else if (i > 0 && EndsWrappedBase64(Trim(lines[i - 1]), line)) {
      ignored.push_back(fmt::format("line {} is ignored as the end of wrapped base64", i + 1));
    } else {
      found.passwords.emplace_back(lines[i]);
    }
  }
  if (!comments.empty()) {
    ignored.push_back(fmt::format(
        "comments are ignored (line {}); a password that begins with # must be alone in its file",
        fmt::join(comments, ", ")));
  }
  found.ignored = fmt::format("{}", fmt::join(ignored, "; "));
  if (!found.passwords.empty()) return found;
  return absl::InvalidArgumentError(
      fmt::format("it has no password{}{}", ignored.empty() ? "" : ": ", found.ignored));
}

}  // namespace kdb

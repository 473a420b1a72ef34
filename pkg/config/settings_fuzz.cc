// Any file of settings, and any flags over it: either it is refused with a reason, or every setting
// is in its range. The input: flags, each ended by a newline, a zero byte, the file. Bytes that are
// no text stand for words.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/base/host_port.h"
#include "pkg/base/size_text.h"
#include "pkg/config/settings.h"
#include "pkg/config/values.h"
#include "pkg/testing/fuzz/input.h"
#include "pkg/testing/fuzz/unnamed_file.h"

namespace kdb::config {
namespace {

using std::chrono::milliseconds;

constexpr std::array<std::string_view, 42> kWords = {"number: ",
                                                     "text: ",
                                                     "list: ",
                                                     "choice: ",
                                                     "bytes: ",
                                                     "duration: ",
                                                     "on: ",
                                                     "--number",
                                                     "--text=",
                                                     "--on",
                                                     "--list",
                                                     "--bytes=",
                                                     "\n",
                                                     "\n",
                                                     "\n- ",
                                                     "\n  ",
                                                     "1",
                                                     "10",
                                                     "11",
                                                     "1MiB",
                                                     "1TiB",
                                                     "50ms",
                                                     "1h",
                                                     "true",
                                                     "false",
                                                     "info",
                                                     "warn",
                                                     ", ",
                                                     "[",
                                                     "]",
                                                     "{",
                                                     "}",
                                                     "&a ",
                                                     "*a",
                                                     "!!binary ",
                                                     "|\n ",
                                                     "? ",
                                                     "<<: ",
                                                     "---\n",
                                                     "...\n",
                                                     "\xEF\xBB\xBF",
                                                     "18446744073709551616"};

std::string Expand(std::string_view in) {
  std::string text;
  for (char c : in) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte >= 128) {
      text += kWords[byte % kWords.size()];
    } else {
      text += c;
    }
  }
  return text;
}

std::vector<std::string> Lines(std::string_view text) {
  std::vector<std::string> lines;
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size());
    lines.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

bool Asks(const std::string& flag) {  // they print to stdout
  return flag.starts_with("-h") || flag.starts_with("--h") || flag.starts_with("--v");
}

void Parse(std::string_view flags, std::string_view file) {
  std::string text, choice = "info";
  bool on = false;
  uint64_t number = 5, bytes = 1 << 20;
  std::vector<std::string> list;
  milliseconds duration(50);
  Settings settings("test", "A program", "1");
  settings.Add("text", &text, "", [](const std::string& value) {
    return value.empty() ? absl::InvalidArgumentError("empty") : absl::OkStatus();
  });
  settings.Add("on", &on, "");
  settings.Add("number", &number, "", 1, 10);
  settings.Add("list", &list, "");
  settings.AddChoice("choice", &choice, "", {"info", "warn"});
  settings.AddBytes("bytes", &bytes, "", 1 << 10, 1 << 30);
  settings.AddDuration("duration", &duration, "", milliseconds(10), milliseconds(10'000));

  const testing::UnnamedFile config(file);
  std::vector<std::string> args = {"test", "--config", config.path()};
  for (std::string& flag : Lines(flags)) {
    if (!Asks(flag)) args.push_back(std::move(flag));
  }
  std::vector<const char*> argv;
  for (const std::string& arg : args) argv.push_back(arg.c_str());
  const auto outcome = settings.Parse(static_cast<int>(argv.size()), argv.data());
  KDB_CHECK(outcome.ok() || !outcome.status().message().empty(), "refused without a reason");
  KDB_CHECK(number >= 1 && number <= 10);
  KDB_CHECK(choice == "info" || choice == "warn");
  KDB_CHECK(bytes >= 1 << 10 && bytes <= 1 << 30);
  KDB_CHECK(duration >= milliseconds(10) && duration <= milliseconds(10'000));
}

// Each value can be written in a plain form that means the same.
void ParseValue(std::string_view text) {
  using testing::Accepted;
  if (const auto bytes = ParseSize(text); Accepted(bytes)) {
    KDB_CHECK(ParseSize(std::to_string(*bytes)) == bytes);
  }
  if (const auto duration = ParseDuration(text); Accepted(duration)) {
    KDB_CHECK(ParseDuration(fmt::format("{}ms", duration->count())) == duration);
  }
  if (const auto percent = ParsePercent(text); Accepted(percent)) {
    KDB_CHECK(ParsePercent(fmt::format("{}%", *percent)) == percent);
  }
  if (Accepted(CheckPeerAddress(text))) {
    const HostPort address = ParseAddress(text).value();
    const std::string host = text.starts_with('[') ? "[" + address.host + "]" : address.host;
    KDB_CHECK(host + ":" + address.port == text);
  }
}

}  // namespace
}  // namespace kdb::config

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view in(reinterpret_cast<const char*>(data), size);
  const size_t flags = std::min(in.find('\0'), size);
  kdb::config::Parse(kdb::config::Expand(in.substr(0, flags)),
                     kdb::config::Expand(in.substr(std::min(flags + 1, size))));
  kdb::config::ParseValue(in);
  return 0;
}

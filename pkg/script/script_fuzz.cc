// Any text as a script: it compiles or is refused, and ends within its limits with one reply. The
// input is the text; bytes that are no text stand for Lua's words.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/script/interpreter.h"
#include "pkg/script/text/called_commands.h"
#include "pkg/script/text/footprint.h"

namespace kdb::script {
namespace {

constexpr std::array<std::string_view, 64> kWords = {"and ",
                                                     "break ",
                                                     "do ",
                                                     "else ",
                                                     "elseif ",
                                                     "end ",
                                                     "false ",
                                                     "for ",
                                                     "function ",
                                                     "if ",
                                                     "in ",
                                                     "local ",
                                                     "nil ",
                                                     "not ",
                                                     "or ",
                                                     "repeat ",
                                                     "return ",
                                                     "then ",
                                                     "true ",
                                                     "until ",
                                                     "while ",
                                                     "a ",
                                                     "b ",
                                                     "t ",
                                                     "a = ",
                                                     "t.x ",
                                                     "t[1] ",
                                                     "local a = ",
                                                     "local t = {}",
                                                     "function() ",
                                                     "function(a) ",
                                                     "...",
                                                     "pcall(",
                                                     "error(",
                                                     "pairs(",
                                                     "ipairs(t) ",
                                                     "next,t ",
                                                     "unpack(",
                                                     "select('#',",
                                                     "tostring(",
                                                     "tonumber(",
                                                     "setmetatable(",
                                                     "{__index=",
                                                     "{__call=",
                                                     "{__add=",
                                                     "string.rep(",
                                                     "string.format(",
                                                     "('abc'):gsub(",
                                                     "('abc'):find(",
                                                     "('a b'):match(",
                                                     "'%w+'",
                                                     "'%s%d'",
                                                     "table.concat(",
                                                     "table.insert(",
                                                     "table.sort(",
                                                     "coroutine.wrap(",
                                                     "coroutine.yield(",
                                                     "cjson.encode(",
                                                     "cjson.decode(",
                                                     "cmsgpack.unpack(",
                                                     "struct.unpack(",
                                                     "redis.call(",
                                                     "loadstring(",
                                                     "end) "};

constexpr std::array<std::string_view, 2> kKeys = {"key1", "key2"};
constexpr std::array<std::string_view, 2> kArguments = {"get", "other"};

// Checks each call against the facts that were proven from the script's text.
class Echo final : public Host {
 public:
  explicit Echo(std::string_view source)
      : called_(CalledCommands(source)), footprint_(FootprintOf(source)) {}

  absl::Status Call(std::span<const std::string_view> command, resp::Version version, Meter&,
                    std::string* reply) override {
    CheckProofs(command);
    resp::ReplyWriter writer(version, *reply);
    writer.Array(command.size());
    for (const std::string_view argument : command) writer.Bulk(argument);
    return absl::OkStatus();
  }
  bool Knows(std::span<const std::string_view>) const override { return false; }
  void Log(int, std::string_view) override {}

 private:
  void CheckProofs(std::span<const std::string_view> command) const {
    const std::string_view verb = command.front();
    if (called_) KDB_CHECK(std::ranges::count(*called_, verb) > 0, "{} was not foreseen", verb);
    if (command.size() < 2) return;
    if (verb == "select") KDB_CHECK(!footprint_.own_database);
    if (verb == "publish") KDB_CHECK(footprint_.announces);
    if (verb != "del" || !footprint_.named_keys) return;
    for (const std::string_view key : command.subspan(1)) {
      KDB_CHECK(std::ranges::count(kKeys, key) > 0, "{} is not in KEYS", key);
    }
  }

  const std::optional<std::vector<std::string>> called_;
  const TextFootprint footprint_;
};

void Run(std::string_view source) {
  static Interpreter interpreter(Limits{.steps = 100'000, .memory_bytes = 4 << 20});
  Echo host(source);  // proxies also read texts that do not compile
  auto program = Compile(source, "@user_script");
  if (!program.ok()) return;
  std::string reply;
  resp::ReplyWriter writer(resp::Version::kResp3, reply);
  const absl::Status status = interpreter.Run(
      {.program = **program, .digest = "x", .keys = kKeys, .arguments = kArguments}, host, writer);
  KDB_CHECK(status.ok(), "{}", std::string(status.message()));
  KDB_CHECK(resp::ReplyLength(reply) == reply.size(), "{}", reply);
}

}  // namespace
}  // namespace kdb::script

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string source;
  for (size_t i = 0; i < size; ++i) {
    const bool text = data[i] == '\n' || (data[i] >= ' ' && data[i] < 127);
    if (text) {
      source += static_cast<char>(data[i]);
    } else {
      source += kdb::script::kWords[data[i] % kdb::script::kWords.size()];
    }
  }
  kdb::script::Run(source);
  return 0;
}

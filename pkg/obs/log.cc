#include "pkg/obs/log.h"

#include <fmt/format.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/null_sink.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/sinks/stdout_sinks.h>

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>

#include "pkg/base/text.h"

namespace kdb::obs {
namespace {

// A JSON string, quotes included, of bytes that may be no UTF-8.
std::string JsonString(std::string_view text) {
  return nlohmann::json(std::string(text))
      .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// The message as a JSON string: spdlog's own %v does not escape.
class JsonMessage final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm&,
              spdlog::memory_buf_t& out) override {
    std::string text = JsonString({message.payload.data(), message.payload.size()});
    out.append(text.data(), text.data() + text.size());
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<JsonMessage>();
  }
};

// The message with its control characters as \xHH. It may quote a user's text, which must neither
// steer a terminal nor begin a line of its own.
class TextMessage final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm&,
              spdlog::memory_buf_t& out) override {
    const std::string_view text(message.payload.data(), message.payload.size());
    const bool keeps_utf8 = IsUtf8(text) && !HasC1Control(text);
    for (const char c : text) {
      const auto byte = static_cast<uint8_t>(c);
      if ((byte >= ' ' && byte <= '~') || (byte >= 0x80 && keeps_utf8)) {
        out.push_back(c);
      } else {
        fmt::format_to(std::back_inserter(out), "\\x{:02x}", byte);
      }
    }
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<TextMessage>();
  }

 private:
  // U+0080 to U+009F.
  static bool HasC1Control(std::string_view utf8) {
    auto is_control = [](uint8_t first, uint8_t second) { return first == 0xc2 && second < 0xa0; };
    return std::ranges::adjacent_find(utf8, is_control) != utf8.end();
  }
};

// As it is, within a pattern of spdlog's.
std::string Literally(std::string_view text) {
  std::string pattern;
  for (char c : text) pattern.append(c == '%' ? 2 : 1, c);
  return pattern;
}

}  // namespace

Logger NewLogger(std::string_view process, std::string_view instance, LogFormat format) {
  auto logger = std::make_shared<spdlog::logger>(std::string(process),
                                                 std::make_shared<spdlog::sinks::stderr_sink_mt>());
  auto formatter = std::make_unique<spdlog::pattern_formatter>(spdlog::pattern_time_type::utc);
  if (format == LogFormat::kJson) {
    formatter->add_flag<JsonMessage>('*').set_pattern(fmt::format(
        R"({{"time":"%Y-%m-%dT%H:%M:%S.%eZ","level":"%l","process":"%n","instance":{},"thread":%t,"message":%*}})",
        Literally(JsonString(instance))));
  } else {
    formatter->add_flag<TextMessage>('*').set_pattern(
        fmt::format("%Y-%m-%dT%H:%M:%S.%eZ %L %n {} %*", Literally(instance)));
  }
  logger->set_formatter(std::move(formatter));
  logger->flush_on(spdlog::level::info);
  return logger;
}

Logger NullLogger() {
  return std::make_shared<spdlog::logger>("null", std::make_shared<spdlog::sinks::null_sink_st>());
}

Logger StreamLogger(std::ostream& out, std::string_view prefix) {
  auto logger = std::make_shared<spdlog::logger>(
      "stream", std::make_shared<spdlog::sinks::ostream_sink_mt>(out));
  logger->set_pattern(fmt::format("{}%l: %v", prefix));
  return logger;
}

absl::Status SetLogLevel(spdlog::logger& logger, std::string_view level) {
  static constexpr std::pair<std::string_view, spdlog::level::level_enum> kLevels[] = {
      {"trace", spdlog::level::trace},
      {"debug", spdlog::level::debug},
      {"info", spdlog::level::info},
      {"warn", spdlog::level::warn},
      {"error", spdlog::level::err}};
  for (auto [name, value] : kLevels) {
    if (name == level) {
      logger.set_level(value);
      return absl::OkStatus();
    }
  }
  return absl::InvalidArgumentError(
      fmt::format("log level '{}' is not one of trace, debug, info, warn, error", level));
}

}  // namespace kdb::obs

#include "pkg/obs/log.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>

namespace kdb::obs {
namespace {

TEST(LogTest, JsonLinesEscapeTheMessage) {
  ::testing::internal::CaptureStderr();
  Logger logger = NewLogger("kdb-kv", "kv \"0\"", LogFormat::kJson);
  logger->info("a \"quoted\" word\nand a line");
  std::string line = ::testing::internal::GetCapturedStderr();
  auto json = nlohmann::json::parse(line);
  EXPECT_EQ(json["message"], "a \"quoted\" word\nand a line");
  EXPECT_EQ(json["process"], "kdb-kv");
  EXPECT_EQ(json["instance"], "kv \"0\"");
  EXPECT_EQ(json["level"], "info");
}

TEST(LogTest, TextLinesEscapeControlCharacters) {
  auto shown = [](std::string_view message) {
    ::testing::internal::CaptureStderr();
    NewLogger("p", "|", LogFormat::kText)->info("{}", message);
    const std::string line = ::testing::internal::GetCapturedStderr();
    return line.substr(line.find('|') + 2);
  };
  EXPECT_EQ(shown("app\x1b[2J\r\nforged\x7f"), "app\\x1b[2J\\x0d\\x0aforged\\x7f\n");
  EXPECT_EQ(shown("/srv/données \\ 100%"), "/srv/données \\ 100%\n");
  EXPECT_EQ(shown("\u009b[2J"), "\\xc2\\x9b[2J\n");
  EXPECT_EQ(shown("\x9b[2J"), "\\x9b[2J\n");
}

TEST(LogTest, AnInstanceMayHaveAnyName) {
  ::testing::internal::CaptureStderr();
  NewLogger("p", "100%v", LogFormat::kText)->info("text");
  NewLogger("p", "100%v \xf6", LogFormat::kJson)->info("json");
  std::istringstream out(::testing::internal::GetCapturedStderr());
  std::string text, json;
  std::getline(out, text);
  std::getline(out, json);
  EXPECT_NE(text.find(" p 100%v text"), std::string::npos) << text;
  EXPECT_EQ(nlohmann::json::parse(json)["instance"], "100%v \uFFFD");
}

TEST(LogTest, LevelChangesAtRunTime) {
  ::testing::internal::CaptureStderr();
  Logger logger = NewLogger("p", "i", LogFormat::kText);
  logger->debug("hidden");
  EXPECT_TRUE(SetLogLevel(*logger, "debug").ok());
  logger->debug("shown");
  EXPECT_FALSE(SetLogLevel(*logger, "loud").ok());
  std::string out = ::testing::internal::GetCapturedStderr();
  EXPECT_EQ(out.find("hidden"), std::string::npos);
  EXPECT_NE(out.find("shown"), std::string::npos);
}

}  // namespace
}  // namespace kdb::obs

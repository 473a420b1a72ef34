#include "pkg/rounds/random/hauler_test.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

namespace kdb::rounds::random_test {
namespace {

constexpr size_t kPiecesOfValue = 120;
constexpr size_t kPieceBytes = 16;
constexpr uint64_t kLongestTtlMs = 30;

std::string Repeated(std::string_view piece) {
  std::string value;
  for (size_t i = 0; i < kPiecesOfValue; ++i) value += piece;
  return value;
}

}  // namespace

void Hauler::KeepSending() {
  if (parts_.stopped()) return;
  Commands commands;
  for (uint64_t left = 1 + random_.Uniform(3); left > 0; --left) AddCommands(commands);
  std::vector<routing::QueuedCommand> queue;
  for (const order::Words& words : commands) {
    queue.push_back({redis::FindCommand(words[0]), {}});
    for (const std::string& word : words) queue.back().args.Add(word);
  }
  auto done = [this](const std::string& bytes) {
    Check(resp::ReadReply(bytes).value());
    const std::chrono::microseconds pause(random_.Uniform(2000));
    parts_.executor.PostAfter(pause, [this] { KeepSending(); });
  };
  parts_.router.SubmitTransaction(std::move(queue), {}, resp::Version::kResp2, client_, done);
}

// Every second place gives one slot in each of three groups.
std::string Hauler::DrawKey(std::string_view stem) {
  const size_t place = 2 * random_.Uniform(order::kPlaces / 2);
  return parts_.history.keys().At(place, fmt::format("large-{}{}", stem, id_));
}

void Hauler::AddCommands(Commands& commands) {
  const bool is_list = random_.OneIn(2);
  const std::string_view stem = is_list ? "list" : "text";
  const std::string key = DrawKey(stem);
  const std::string piece = fmt::format("{:0{}x}", random_.Next(), kPieceBytes);
  const uint64_t kind = random_.Uniform(10);
  if (kind < 4) {
    commands.push_back({"del", key});
    commands.push_back({is_list ? "rpush" : "set", key, is_list ? piece : Repeated(piece)});
    if (is_list) commands.back().resize(2 + kPiecesOfValue, piece);
  } else if (kind < 5) {
    commands.push_back({"del", key});
  } else if (kind < 6) {
    commands.push_back({"pexpire", key, std::to_string(1 + random_.Uniform(kLongestTtlMs))});
  } else if (kind < 7) {
    commands.push_back({"rename", key, DrawKey(stem)});
  } else {
    commands.push_back(is_list ? order::Words{"lrange", key, "0", "-1"} : order::Words{"get", key});
  }
}

void Hauler::Check(const resp::Reply& reply) {
  using Type = resp::Reply::Type;
  auto check_error = [this](const resp::Reply& each) {
    if (each.type != Type::kError || each.text == "ERR no such key") return;
    if (!parts_.is_excused(each.text)) parts_.history.Blame(order::Rule::kOnce, each.text);
  };
  check_error(reply);
  for (const resp::Reply& result : reply.elements) {
    check_error(result);
    std::string value(result.type == Type::kBulk ? result.text : "");
    for (const resp::Reply& element : result.elements) value += element.text;
    if (!value.empty()) CheckValue(value);
  }
}

void Hauler::CheckValue(std::string_view value) {
  if (value == Repeated(value.substr(0, kPieceBytes))) {
    ++whole_values_;
  } else {
    parts_.history.Blame(order::Rule::kOnce, "a large value has lost parts, or has foreign ones");
  }
}

}  // namespace kdb::rounds::random_test

#include "pkg/backup/import/large_element.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "pkg/backup/import/value_parts.h"
#include "pkg/base/status.h"
#include "pkg/rdb/stream_decoder.h"

namespace kdb::backup {
namespace {

std::vector<std::string_view> TextsOfElement(const rdb::Element& element) {
  if (const auto* text = std::get_if<rdb::Text>(&element)) return {text->bytes};
  if (const auto* scored = std::get_if<rdb::Scored>(&element)) return {scored->member};
  if (const auto* field = std::get_if<rdb::Field>(&element)) return {field->name, field->value};
  if (const auto* entry = std::get_if<rdb::StreamEntry>(&element)) {
    return std::vector<std::string_view>(entry->fields.begin(), entry->fields.end());
  }
  return {};
}

// The result may point into `number`.
std::vector<std::string_view> OwnCommandOf(std::string_view key, rdb::Kind kind,
                                           const rdb::Element& element, std::string& number) {
  std::vector<std::string_view> args;
  if (const auto* scored = std::get_if<rdb::Scored>(&element)) {
    number = fmt::format("{}", scored->score);
    args = {"ZADD", key, number};
  } else if (const auto* entry = std::get_if<rdb::StreamEntry>(&element)) {
    number = fmt::format("{}-{}", entry->id.ms, entry->id.seq);
    args = {"XADD", key, number};
  } else {
    args = {kind == rdb::Kind::kHash ? "HSET" : kind == rdb::Kind::kSet ? "SADD" : "RPUSH", key};
  }
  for (const std::string_view text : TextsOfElement(element)) args.push_back(text);
  return args;
}

}  // namespace

bool NeedsOwnCommand(const rdb::Element& element, const TargetLimits& limits) {
  const auto* entry = std::get_if<rdb::StreamEntry>(&element);
  if (entry != nullptr && std::ssize(entry->fields) / 2 > rdb::kMaxEntryFields) return true;
  PartBound alone;
  alone.Add(element);
  return alone.bytes() > limits.payload_bytes() && !TextsOfElement(element).empty();
}

bool FitsOwnCommand(std::string_view key, rdb::Kind kind, const rdb::Element& element,
                    const TargetLimits& limits) {
  std::string number;
  const std::vector<std::string_view> args = OwnCommandOf(key, kind, element, number);
  // The proxy counts a command as it was sent.
  size_t bytes = fmt::formatted_size("*{}\r\n", args.size());
  for (const std::string_view arg : args) {
    if (arg.size() > limits.argument_bytes) return false;
    bytes += fmt::formatted_size("${}\r\n\r\n", arg.size()) + arg.size();
  }
  return bytes <= limits.element_bytes();
}

absl::Status PostElement(std::string_view key, rdb::Kind kind, const rdb::Element& element,
                         Pipeline& target) {
  std::string number;
  std::vector<std::string_view> args = OwnCommandOf(key, kind, element, number);
  KDB_RETURN_IF_ERROR(target.Post(args, key));
  const auto* field = std::get_if<rdb::Field>(&element);
  if (field == nullptr || !field->expire_ms) return absl::OkStatus();
  number = std::to_string(*field->expire_ms);
  args = {"HPEXPIREAT", key, number, "FIELDS", "1", field->name};
  return target.Post(args, key);
}

}  // namespace kdb::backup

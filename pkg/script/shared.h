// What every script finds when it begins: the libraries, and the names of metamethods. Made once,
// then constant, so that all scripts in all threads use the same.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "pkg/script/heap.h"
#include "pkg/script/table.h"
#include "pkg/script/value.h"

namespace kdb::script {

// The release of Redis that scripts see in redis.REDIS_VERSION and redis.REDIS_VERSION_NUM.
struct RedisVersion {
  std::string_view text;
  double number;
  bool has_os = false;  // whether scripts have the library `os`
};

struct Shared {
  explicit Shared(RedisVersion version);

  Meter meter;
  Heap heap;

  Table* globals;            // _G copies it
  Table* globals_metatable;  // unknown names are errors
  Table* string_metatable;

  Value next;
  Value next_index;  // that of ipairs()

  String* index;
  String* new_index;
  String* call;
  String* equal;
  String* less;
  String* less_or_equal;
  String* concat;
  String* negate;
  String* to_string;
  String* metatable;
  // Fields of tables that stand for replies.
  String* err;
  String* ok;
  String* double_number;
  String* map;
  String* set;
  String* big_number;
  String* verbatim;
  String* verbatim_string;
  String* verbatim_format;
  std::array<String*, 6> arithmetic{};  // from Op::kAdd on
};

const Shared& SharedLibraries(uint32_t apply_level);

}  // namespace kdb::script

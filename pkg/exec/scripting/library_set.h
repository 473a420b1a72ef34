// All libraries of functions, as one value that groups store and exchange (FORMAT.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/script/function_info.h"

namespace kdb::exec {

// The whole set goes into one log entry of each group.
inline constexpr size_t kMaxLibrarySetBytes = 4 << 20;
inline constexpr size_t kMaxFunctions = 10'000;

struct FunctionLibrary {
  std::string code;  // with its first line
  std::vector<script::FunctionInfo> functions;
};

struct LibrarySet {
  uint64_t version = 0;
  std::map<std::string, FunctionLibrary, std::less<>> libraries;  // by name

  size_t function_count() const;
};

std::string EncodeLibrarySet(const LibrarySet& set);
// nullopt: the bytes are malformed.
std::optional<LibrarySet> DecodeLibrarySet(std::string_view bytes);
// A stamp holds the version and the digest of an encoded set. A greater stamp is newer.
std::string_view StampOfLibrarySet(std::string_view bytes);

// The SHA-1 of a text, as 20 bytes.
std::string DigestOfCode(std::string_view code);

}  // namespace kdb::exec

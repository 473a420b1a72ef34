#include "pkg/exec/scripting/library_set.h"

#include "pkg/base/coding.h"
#include "pkg/base/sha1.h"

namespace kdb::exec {
namespace {

constexpr uint8_t kLibrarySetFormat = 1;
constexpr size_t kSetDigestBytes = 20;

void AppendSetText(std::string& out, std::string_view text) {
  AppendVarint(out, text.size());
  out += text;
}

FunctionLibrary TakeLibrary(ByteReader& in) {
  FunctionLibrary library;
  library.code = in.LengthPrefixed();
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    script::FunctionInfo& function = library.functions.emplace_back();
    function.name = in.LengthPrefixed();
    function.flags = in.Little<uint8_t>();
    if (in.Little<uint8_t>() != 0) function.description = in.LengthPrefixed();
  }
  return library;
}

}  // namespace

size_t LibrarySet::function_count() const {
  size_t count = 0;
  for (const auto& [name, library] : libraries) count += library.functions.size();
  return count;
}

std::string EncodeLibrarySet(const LibrarySet& set) {
  std::string body;
  for (const auto& [name, library] : set.libraries) {
    AppendSetText(body, name);
    AppendSetText(body, library.code);
    AppendVarint(body, library.functions.size());
    for (const script::FunctionInfo& function : library.functions) {
      AppendSetText(body, function.name);
      AppendLittle(body, function.flags);
      AppendLittle(body, static_cast<uint8_t>(function.description.has_value()));
      if (function.description) AppendSetText(body, *function.description);
    }
  }
  std::string bytes;
  AppendLittle(bytes, kLibrarySetFormat);
  AppendBig(bytes, set.version);
  return bytes.append(DigestOfCode(body)).append(body);
}

std::optional<LibrarySet> DecodeLibrarySet(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.Little<uint8_t>() != kLibrarySetFormat || bytes.size() > kMaxLibrarySetBytes) {
    return std::nullopt;
  }
  LibrarySet set;
  set.version = in.Big<uint64_t>();
  const std::string_view digest = in.Bytes(kSetDigestBytes);
  if (!in.ok() || digest != DigestOfCode(in.rest())) return std::nullopt;
  while (in.ok() && !in.done()) {
    const std::string name(in.LengthPrefixed());
    set.libraries[name] = TakeLibrary(in);
  }
  if (!in.ok()) return std::nullopt;
  return set;
}

std::string_view StampOfLibrarySet(std::string_view bytes) {
  return bytes.empty() ? bytes : bytes.substr(1, sizeof(uint64_t) + kSetDigestBytes);
}

std::string DigestOfCode(std::string_view code) {
  const std::array<uint8_t, kSetDigestBytes> digest = Sha1(code);
  return {digest.begin(), digest.end()};
}

}  // namespace kdb::exec

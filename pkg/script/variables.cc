#include "pkg/script/variables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace kdb::script {
namespace {

constexpr size_t kMaxLocals = 200;
constexpr size_t kMaxUpvalues = 60;

}  // namespace

void Variables::FailTooMany(size_t limit, std::string_view what) const {
  const std::string where =
      line_ == 0 ? "main function" : fmt::format("function at line {}", line_);
  lexer_.FailWithoutToken(fmt::format("{} has more than {} {}", where, limit, what));
}

void Variables::Declare(std::string_view name) {
  if (locals_.size() == kMaxLocals) FailTooMany(kMaxLocals, "local variables");
  locals_.push_back({.name = name});
}

void Variables::Forget(int first) {
  locals_.resize(static_cast<size_t>(first));
  visible_ = first;
}

bool Variables::AnyShared(int first) const {
  return std::any_of(locals_.begin() + first, locals_.end(),
                     [](const Local& local) { return local.shared; });
}

std::optional<UpvalueSource> Variables::Resolve(std::string_view name) {
  for (auto i = static_cast<uint8_t>(visible_); i-- > 0;) {
    if (locals_[i].name == name) return UpvalueSource{.in_stack = true, .index = i};
  }
  const std::optional<UpvalueSource> source =
      outer_ == nullptr ? std::nullopt : outer_->Resolve(name);
  if (!source.has_value()) return std::nullopt;
  if (source->in_stack) outer_->locals_[source->index].shared = true;
  const auto index = static_cast<size_t>(std::find(upvalues_.begin(), upvalues_.end(), *source) -
                                         upvalues_.begin());
  if (index == kMaxUpvalues) FailTooMany(kMaxUpvalues, "upvalues");
  if (index == upvalues_.size()) upvalues_.push_back(*source);
  return UpvalueSource{.in_stack = false, .index = static_cast<uint8_t>(index)};
}

}  // namespace kdb::script

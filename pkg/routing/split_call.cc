#include "pkg/routing/split_call.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/free_memory.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {

uint32_t SplitCall::AddPart(std::vector<uint32_t> keys) {
  ++running_;
  parts_.push_back({{std::move(keys), {}}});
  return static_cast<uint32_t>(parts_.size() - 1);
}

void SplitCall::Replace(uint32_t part) {
  --running_;
  parts_[part] = {{}, /*replaced=*/true};
}

bool SplitCall::End(uint32_t part, PartEnd how, std::string text) {
  switch (how) {
    case PartEnd::kTimeout:
      timeout_ = std::move(text);
      break;
    case PartEnd::kUnknown:
      unknown_ = std::move(text);
      break;
    case PartEnd::kReply:
      if (text.starts_with('-')) {
        if (error_.empty()) error_ = text.substr(1, text.find("\r\n") - 1);
      } else {
        executed_ = true;
        Keep(part, std::move(text));
      }
      break;
  }
  return --running_ == 0;
}

void SplitCall::Keep(uint32_t part, std::string reply) {
  parts_[part].reply.reply = std::move(reply);
  bytes_ += parts_[part].reply.reply.size();
  if (bytes_ <= max_bytes_) return;
  for (Part& each : parts_) FreeCapacity(each.reply.reply);
  error_ = "ERR the reply would be too large (setting max-output): ask for less at once";
}

void SplitCall::Finish(Random& random) {
  std::string outcome = Outcome(random);
  if (done_) return std::exchange(done_, nullptr)(std::move(outcome));
  std::vector<std::string> replies;
  if (!outcome.empty()) {
    replies.push_back(std::move(outcome));
  } else {
    for (Part& part : parts_) {
      if (!part.replaced) replies.push_back(std::move(part.reply.reply));
    }
  }
  std::exchange(done_raw_, nullptr)(std::move(replies));
}

std::string SplitCall::Outcome(Random& random) {
  if (!unknown_.empty()) return fmt::format("-{}\r\n", unknown_);
  if (!timeout_.empty()) return Failure(timeout_);
  if (!error_.empty()) return Failure(error_);
  if (done_raw_) return {};
  std::vector<PartReply> replies;
  for (Part& part : parts_) {
    if (!part.replaced) replies.push_back(std::move(part.reply));
  }
  return MergeReplies(command_.merge, version_, keys_, replies, random);
}

// Errors say that nothing was executed: of the whole command that need not be true.
std::string SplitCall::Failure(std::string_view text) const {
  bool partly = executed_ && redis::Writes(command_);
  return fmt::format("-{}\r\n", partly ? PartlyText(text) : text);
}

void SplitArgs::Cut(std::span<const uint32_t> keys, OwnedArgs* out) const {
  size_t bytes = 0;
  auto each = [&](auto&& take) {
    for (size_t i = 0; i < head_; ++i) take(args_[i]);
    for (uint32_t key : keys) {
      const size_t at = head_ + key * step_;
      for (size_t i = at; i < std::min(at + step_, args_.size()); ++i) take(args_[i]);
    }
  };
  each([&bytes](std::string_view arg) { bytes += arg.size(); });
  out->Reserve(head_ + keys.size() * step_, bytes);
  each([out](std::string_view arg) { out->Add(arg); });
}

}  // namespace kdb::routing

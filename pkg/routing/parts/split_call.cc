#include "pkg/routing/parts/split_call.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_replace.h"
#include "pkg/base/free_memory.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {
namespace {

// A part's error says that nothing has happened, which is not true of the whole command.
std::string AboutOnePart(const Reply& error) {
  return absl::StrReplaceAll(std::string(error.error_text()),
                             {{"nothing was executed", "that part was not executed"},
                              {"nothing was written", "that part was not written"}});
}

}  // namespace

uint32_t SplitCall::AddPart(std::vector<uint32_t> keys) {
  ++running_;
  parts_.push_back({{std::move(keys), {}}});
  return static_cast<uint32_t>(parts_.size() - 1);
}

void SplitCall::Replace(uint32_t part) {
  --running_;
  parts_[part] = {{}, /*replaced=*/true};
}

bool SplitCall::End(uint32_t part, Reply reply) {
  if (reply.is_error()) {
    NoteError(std::move(reply));
  } else {
    executed_ = true;
    Keep(part, std::move(reply.bytes));
  }
  return --running_ == 0;
}

void SplitCall::NoteError(Reply error) {
  auto weight = [](ReplyKind kind) {
    if (kind == ReplyKind::kUnknown) return 2;
    return kind == ReplyKind::kTimeout ? 1 : 0;
  };
  if (!error_ || weight(error.kind) > weight(error_->kind)) error_ = std::move(error);
}

void SplitCall::Keep(uint32_t part, std::string reply) {
  parts_[part].reply.reply = std::move(reply);
  bytes_ += parts_[part].reply.reply.size();
  if (bytes_ <= max_bytes_) return;
  for (Part& each : parts_) FreeCapacity(each.reply.reply);
  NoteError(kLargeReadReply);
}

void SplitCall::Finish(Random& random) {
  if (error_) {
    const bool partly = executed_ && redis::Writes(command_) && error_->kind != ReplyKind::kUnknown;
    Reply error = partly ? Reply::Error(ReplyKind::kUnknown, PartlyText(AboutOnePart(*error_)))
                         : *std::move(error_);
    if (done_) return std::exchange(done_, nullptr)(std::move(error));
    return std::exchange(done_raw_, nullptr)({{std::move(error.bytes)}, error.kind});
  }
  std::vector<PartReply> replies;
  replies.reserve(parts_.size());
  for (Part& part : parts_) {
    if (!part.replaced) replies.push_back(std::move(part.reply));
  }
  if (done_) {
    std::string merged = MergeReplies(command_.merge, version_, keys_, replies, random);
    replies.clear();
    return std::exchange(done_, nullptr)(std::move(merged));
  }
  GroupReplies unmerged;
  for (PartReply& each : replies) unmerged.parts.push_back(std::move(each.reply));
  std::exchange(done_raw_, nullptr)(std::move(unmerged));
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

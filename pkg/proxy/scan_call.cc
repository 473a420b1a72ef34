#include "pkg/proxy/scan_call.h"

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/scan_cursor.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

struct GroupPage {
  uint64_t cursor = 0;
  int64_t count = 0;
  std::string_view keys;  // encoded
};

// Returns nothing for an error.
std::optional<GroupPage> ReadGroupPage(std::string_view bytes) {
  const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
  if (!reply || reply->elements.size() != 2) return std::nullopt;
  GroupPage page{.count = std::ssize(reply->elements[1].elements), .keys = bytes};
  if (!absl::SimpleAtoi(std::string(reply->elements[0].text), &page.cursor)) return std::nullopt;
  constexpr int kLinesBeforeKeys = 4;
  for (int i = 0; i < kLinesBeforeKeys; ++i) page.keys.remove_prefix(page.keys.find('\n') + 1);
  return page;
}

// One SCAN of database 0. The callback of its page under way owns it.
class JoinedScan {
 public:
  JoinedScan(routing::Router& router, const redis::Command& command,
             const std::vector<std::string_view>& args, resp::Version version,
             routing::ClientHandle& client, std::function<bool()> is_newest,
             routing::ReplyDone done)
      : router_(router),
        command_(command),
        args_(args.begin(), args.end()),
        version_(version),
        client_(client),
        is_newest_(std::move(is_newest)),
        done_(std::move(done)) {}

  static void Start(std::unique_ptr<JoinedScan> call, const redis::ScanOptions& options) {
    call->cursor_ = redis::LongCursor(options.cursor);
    call->wanted_ = options.count;
    Ask(std::move(call));
  }

 private:
  static void Ask(std::unique_ptr<JoinedScan> owned) {
    JoinedScan& call = *owned;
    const std::string cursor = std::to_string(call.cursor_);
    const std::string rest = std::to_string(call.wanted_ - call.count_);
    std::vector<std::string_view> args(call.args_.begin(), call.args_.end());
    args[1] = cursor;
    if (call.count_ > 0) args.insert(args.end(), {"COUNT", rest});  // the last COUNT wins
    call.router_.Submit(call.command_, args, call.version_, call.client_,
                        [owned = std::move(owned)](std::string reply) mutable {
                          if (owned->Take(std::move(reply))) Ask(std::move(owned));
                        });
  }

  // Returns true if the next group is to be asked. Otherwise it answers the client.
  bool Take(std::string reply) {
    const std::optional<GroupPage> page = ReadGroupPage(reply);
    if (!page) {
      // The client keeps the keys so far, and meets the error with its next call.
      done_(count_ == 0 ? std::move(reply) : Reply({}));
      return false;
    }
    const uint64_t asked = std::exchange(cursor_, page->cursor);
    count_ += page->count;
    const bool at_border = cursor_ != 0 && OwnerOf(cursor_) != OwnerOf(asked);
    const bool has_room = count_ < wanted_ && ++pages_ < kMaxJoinedPages &&
                          keys_.size() + page->keys.size() <= kMaxJoinedBytes;
    if (at_border && has_room && is_newest_()) {
      keys_.append(page->keys);
      return true;
    }
    done_(Reply(page->keys));
    return false;
  }

  std::string Reply(std::string_view last_keys) const {
    const std::string cursor = std::to_string(redis::ShortCursor(cursor_));
    return fmt::format("*2\r\n${}\r\n{}\r\n*{}\r\n{}{}", cursor.size(), cursor, count_, keys_,
                       last_keys);
  }

  uint64_t OwnerOf(uint64_t cursor) const {
    const uint64_t slot = cursor >> redis::kCursorSlotShift;
    return slot < shard::kSlots ? router_.OwnerOf(static_cast<shard::Slot>(slot)) : 0;
  }

  routing::Router& router_;
  const redis::Command& command_;
  const std::vector<std::string> args_;
  const resp::Version version_;
  routing::ClientHandle& client_;
  const std::function<bool()> is_newest_;
  routing::ReplyDone done_;
  uint64_t cursor_ = 0;  // of the next page
  int64_t wanted_ = 0;   // COUNT
  int64_t count_ = 0;    // keys so far
  int pages_ = 0;
  std::string keys_;  // encoded, of the earlier pages
};

}  // namespace

void SubmitScan(routing::Router& router, const redis::Command& command,
                const std::vector<std::string_view>& args, routing::ClientMode mode,
                routing::ClientHandle& client, std::function<bool()> is_newest,
                routing::ReplyDone done) {
  // Any other database is in one group, which gives short cursors itself.
  const absl::StatusOr<redis::ScanOptions> options = redis::ParseScan(args);
  if (!options.ok() || mode.database != 0) {
    return router.Submit(command, args, mode, client, std::move(done));
  }
  JoinedScan::Start(std::make_unique<JoinedScan>(router, command, args, mode.version, client,
                                                 std::move(is_newest), std::move(done)),
                    *options);
}

}  // namespace kdb::proxy

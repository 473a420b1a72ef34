// What a kv server, or somebody in its place, answers a proxy. The input is a script: each reply is
// a byte that says its kind and how long it is, then its content; one kind is any bytes.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/routing/receiver/reply_receiver.h"
#include "pkg/wire/batch.h"

namespace kdb::routing {
namespace {

constexpr size_t kMaxReplyBytes = 100;

// What the owner of the link heard; replies with their content.
class Heard final : public ShardLinkHandler {
 public:
  std::vector<std::string> replies;
  size_t progress = 0;
  size_t others = 0;

 private:
  void OnApplyLevel(uint32_t) override {}
  void OnSessionOpened(uint64_t, uint64_t, int64_t) override { ++others; }
  void OnSessionRefused(uint64_t, wire::BatchCode, std::string_view) override { ++others; }
  void OnWriteReply(std::string_view reply) override { Take('w', reply); }
  void OnReadReply(std::string_view reply) override { Take('r', reply); }
  void OnProgress() override { ++progress; }
  void OnLeaderChanged(std::string_view) override { ++others; }
  void OnBroken(const absl::Status&) override { ++others; }

  void Take(char kind, std::string_view reply) {
    replies.push_back(kind + std::string(reply));
    wire::DecodeBatchReply(reply).status().IgnoreError();
  }
};

enum Kind { kPart, kWrite, kRead, kLeader, kSession, kAnything, kKinds };

struct Reply {
  Kind kind;
  std::string_view content;
};

std::vector<Reply> Script(ByteReader in) {
  std::vector<Reply> script;
  while (!in.rest().empty()) {
    const uint8_t head = in.Little<uint8_t>();
    const size_t length = std::min<size_t>(head / kKinds, in.rest().size());
    script.push_back({static_cast<Kind>(head % kKinds), in.Bytes(length)});
  }
  return script;
}

std::string Body(const Reply& in) {
  shardpb::CommandsReply reply;
  const std::string content(in.content);
  switch (in.kind) {
    case kPart:
      reply.set_part(content);
      break;
    case kWrite:
      reply.set_write_reply(content);
      break;
    case kRead:
      reply.set_read_reply(content);
      break;
    case kLeader:
      reply.mutable_leader_changed()->set_leader_address(std::to_string(content.size()));
      break;
    case kSession:
      reply.mutable_session_opened()->set_refusal(static_cast<uint32_t>(content.size()));
      break;
    default:
      return content;
  }
  return reply.SerializeAsString();
}

void Play(const std::vector<Reply>& script) {
  Heard heard;
  ReplyReceiver receiver(std::make_shared<LinkOwner>(LinkOwner{&heard}), kMaxReplyBytes);
  std::string parts;
  for (const Reply& reply : script) {
    const size_t replies = heard.replies.size(), progress = heard.progress;
    const absl::Status status = receiver.OnFrame(Body(reply));
    if (reply.kind == kAnything) return;  // it may have been any reply
    if (reply.kind == kPart && parts.size() + reply.content.size() > kMaxReplyBytes) {
      KDB_CHECK(absl::IsResourceExhausted(status), "parts without end");
      return;
    }
    KDB_CHECK(status.ok(), "{}", status.ToString());
    KDB_CHECK(heard.progress == progress + (reply.kind == kPart), "a part unheard of");
    if (reply.kind == kPart) parts += reply.content;
    const bool whole = reply.kind == kWrite || reply.kind == kRead;
    KDB_CHECK(heard.replies.size() == replies + whole, "{} replies", heard.replies.size());
    if (!whole) continue;
    const std::string expected =
        (reply.kind == kWrite ? "w" : "r") + parts + std::string(reply.content);
    KDB_CHECK(heard.replies.back() == expected, "another reply than was sent");
    parts.clear();
  }
}

}  // namespace
}  // namespace kdb::routing

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kdb::routing::Play(
      kdb::routing::Script(kdb::ByteReader({reinterpret_cast<const char*>(data), size})));
  return 0;
}

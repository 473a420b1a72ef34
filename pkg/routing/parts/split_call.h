// A client's command that runs as several ops, at several groups: cuts its keys by group and
// gathers the replies.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/random.h"
#include "pkg/redis/command.h"
#include "pkg/routing/parts/merge.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Not thread-safe.
class SplitCall {
 public:
  // `keys`: how many the whole command has. Parts are added before the first can end.
  // The reply is an error if those of the parts have more than `max_bytes` together.
  SplitCall(const redis::Command& command, resp::Version version, uint32_t keys, size_t max_bytes,
            ReplyDone done)
      : command_(command),
        version_(version),
        keys_(keys),
        max_bytes_(max_bytes),
        done_(std::move(done)) {}
  // The replies of the parts, unmerged, by part; any error comes alone.
  SplitCall(const redis::Command& command, resp::Version version, RepliesDone done)
      : command_(command), version_(version), done_raw_(std::move(done)) {}

  // The number of a new part. `keys` are indexes among the command's keys.
  uint32_t AddPart(std::vector<uint32_t> keys);
  const std::vector<uint32_t>& keys_of(uint32_t part) const { return parts_[part].reply.keys; }
  // The part ends without a reply: new ones take its place.
  void Replace(uint32_t part);
  // True when it was the last: call Finish.
  bool End(uint32_t part, Reply reply);
  void Finish(Random& random);
  // Room for the large replies of all parts.
  ReplyRoom::Claim& claim() { return claim_; }

 private:
  struct Part {
    PartReply reply;
    bool replaced = false;
  };

  void Keep(uint32_t part, std::string reply);
  void NoteError(Reply error);

  const redis::Command& command_;
  const resp::Version version_;
  const uint32_t keys_ = 0;
  const size_t max_bytes_ = SIZE_MAX;
  ReplyDone done_;
  RepliesDone done_raw_;
  std::vector<Part> parts_;
  ReplyRoom::Claim claim_;
  size_t running_ = 0;
  size_t bytes_ = 0;            // of the replies so far
  bool executed_ = false;       // some part was
  std::optional<Reply> error_;  // the one that matters most
};

// The arguments of a kSplitKeys command, by the numbers of its keys. They go on to the end.
class SplitArgs {
 public:
  // `args` outlive it.
  SplitArgs(const redis::Command& command, const OwnedArgs& args)
      : args_(args),
        head_(static_cast<size_t>(command.first_key)),
        step_(static_cast<size_t>(command.key_step)) {}

  size_t keys() const { return (args_.size() - head_ + step_ - 1) / step_; }
  std::string_view Key(size_t number) const { return args_[head_ + number * step_]; }
  // The bytes of a key and of what belongs to it.
  size_t BytesOf(size_t number) const {
    size_t bytes = 0;
    const size_t first = head_ + number * step_;
    for (size_t at = first; at < first + step_ && at < args_.size(); ++at)
      bytes += args_[at].size();
    return bytes;
  }
  // Those of one part: what precedes the keys, and each of `keys` with what belongs to it.
  void Cut(std::span<const uint32_t> keys, OwnedArgs* out) const;

 private:
  const OwnedArgs& args_;
  const size_t head_;
  const size_t step_;
};

}  // namespace kdb::routing

#include "pkg/routing/parts/validated_reads.h"

#include <algorithm>
#include <utility>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/routing/parts/cut.h"

namespace kdb::routing {
namespace {

// Returns none unless the reply has one for each key.
std::vector<uint64_t> ParseVersions(std::string_view bytes, size_t keys) {
  const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
  if (!reply || reply->elements.size() != keys) return {};
  std::vector<uint64_t> versions;
  versions.reserve(keys);
  for (const resp::Reply& each : reply->elements) {
    versions.push_back(static_cast<uint64_t>(each.integer));
  }
  return versions;
}

}  // namespace

ValidatedReads::Read::~Read() {
  if (room != nullptr) room->NoteQueued(-reply_bytes);
}

Reply ValidatedReads::Unwrap(std::string_view reply) {
  constexpr std::string_view kOneReply = "*1\r\n";
  if (reply.starts_with(kOneReply)) return std::string(reply.substr(kOneReply.size()));
  if (reply.starts_with('-')) return std::string(reply);
  return Reply::Error(ReplyKind::kChanged, "ERR a key has changed");
}

void ValidatedReads::Start(OpPtr op) {
  std::unique_ptr<Line>& line = lines_[op->client.get()];
  if (line == nullptr) line = std::make_unique<Line>();
  Send(line->reads.emplace_back(std::make_shared<Read>(std::move(op))));
}

// The inner op is in no order: the read keeps the place for it.
void ValidatedReads::Send(const std::shared_ptr<Read>& read) {
  ShardOp& whole = *read->op;
  OpPtr inner = NewPart(whole);
  inner->crossing = Crossing::kInner;
  inner->served = read;
  inner->slots = whole.slots;
  inner->versions = read->versions;
  if (read->versions.empty()) inner->command = &redis::kKdbWatch;
  inner->args.Reserve(whole.args.size(), whole.args.bytes());
  inner->args.Add(inner->command->name);
  for (size_t i = 1; i < whole.args.size(); ++i) inner->args.Add(whole.args[i]);
  inner->done = [this, weak = std::weak_ptr(read)](Reply reply) {
    if (const std::shared_ptr<Read> waiting = weak.lock()) OnAnswer(*waiting, std::move(reply));
  };
  live_.AddPart(*inner, whole);
  route_(std::move(inner));
}

void ValidatedReads::OnAnswer(Read& read, Reply reply) {
  if (answered_.empty() || answered_.back().get() != read.op->client.get()) {
    answered_.push_back(read.op->client);
  }
  wakeups_.WantFlush();
  if (read.versions.empty() && !reply.is_error()) {
    read.versions = ParseVersions(reply.bytes, read.op->args.size() - 1);
    if (!read.versions.empty()) return;
    reply = Reply::Error(ReplyKind::kRoundFailed,
                         "ERR a shard group did not return the versions of the keys");
  }
  if (room_ != nullptr && reply.bytes.size() > kSmallReplyBytes) {
    read.room = room_;
    read.reply_bytes = static_cast<int64_t>(reply.bytes.size());
    room_->NoteQueued(read.reply_bytes);
  }
  read.reply = std::move(reply);
}

void ValidatedReads::Advance() {
  for (const ClientRef& client : std::exchange(answered_, {})) {
    const auto found = lines_.find(client.get());
    if (found == lines_.end()) continue;
    Line& line = *found->second;
    AdvanceLine(line);
    if (line.reads.empty()) lines_.erase(client.get());
  }
}

void ValidatedReads::AdvanceLine(Line& line) {
  while (!line.reads.empty() && (line.reads[0]->reply || line.reads[0]->op->unwanted())) {
    const std::shared_ptr<Read> first = std::move(line.reads.front());
    line.reads.pop_front();
    if (line.asking > 0) --line.asking;
    Settle(*first, line);
  }
  for (; line.asking < line.reads.size(); ++line.asking) {
    const std::shared_ptr<Read>& read = line.reads[line.asking];
    if (read->reply) continue;
    if (read->versions.empty()) break;
    Send(read);
  }
}

void ValidatedReads::Settle(Read& read, Line& line) {
  if (read.op->unwanted() || !read.reply) return live_.Drop(std::move(read.op));
  Reply& reply = *read.reply;
  // A group's own error speaks of a transaction. The plain command gets the right words.
  const bool refused = reply.kind == ReplyKind::kReply && reply.is_error();
  if (refused) read.op->crossing = Crossing::kDirect;
  if (refused || reply.kind == ReplyKind::kChanged) return GiveBack(std::move(read.op), line);
  live_.Finish(std::move(read.op), std::move(reply));
}

// The op will see a later moment, so the later reads that meet it go back too.
void ValidatedReads::GiveBack(OpPtr op, Line& line) {
  auto give_back = [this](OpPtr failed) {
    ++failed->failed_validations.edit();
    places_.Keep(std::move(failed), Place::kBehind);
  };
  give_back(std::move(op));
  const size_t begun = line.asking;
  Reads reads = std::exchange(line.reads, {});
  for (size_t i = 0; i < reads.size(); ++i) {
    if (!reads[i]->op->overtakes()) {
      line.reads.push_back(std::move(reads[i]));
      continue;
    }
    if (i < begun) --line.asking;
    give_back(std::move(reads[i]->op));
  }
}

void ValidatedReads::Expire(ShardOp& op, Reply timeout) {
  Line& line = *lines_.at(op.client.get());
  const auto at =
      std::ranges::find(line.reads, &op, [](const auto& read) { return read->op.get(); });
  const std::shared_ptr<Read> read = std::move(*at);
  if (static_cast<size_t>(at - line.reads.begin()) < line.asking) --line.asking;
  line.reads.erase(at);
  answered_.push_back(op.client);
  wakeups_.WantFlush();
  if (read->reply && read->reply->kind == ReplyKind::kTimeout) timeout = *std::move(read->reply);
  live_.Finish(std::move(read->op), std::move(timeout));
}

}  // namespace kdb::routing

#include "pkg/exec/compare/redis_comparison_test.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "pkg/redis/command_info.h"
#include "pkg/redis/scores.h"

namespace kdb::exec {
namespace {

// Redis shows the score -0 as 0 in small sorted sets only, and some scores with more digits than
// they need.
std::string Normal(std::string_view text) {
  constexpr size_t kManyDigits = 17;
  const std::optional<double> score =
      text.size() >= kManyDigits ? redis::ParseScore(text) : std::nullopt;
  return score ? redis::FormatScore(*score) : std::string(text == "-0" ? "0" : text);
}

}  // namespace

uint64_t SettingOfRun(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

std::string RedisComparison::Describe(const resp::Reply& reply, bool sorted, bool blank) {
  std::vector<std::string> elements;
  elements.reserve(reply.elements.size());
  for (const resp::Reply& element : reply.elements)
    elements.push_back(Describe(element, sorted, blank));
  if (sorted) std::ranges::sort(elements);
  std::string text =
      std::to_string(static_cast<int>(reply.type)) + ":" + std::to_string(reply.integer);
  if (!blank || reply.type == resp::Reply::Type::kError) text += Normal(reply.text);
  for (const std::string& element : elements) text += "[" + element + "]";
  return text;
}

// With these options, Redis keeps the order of insertion for as long as we do.
RedisComparison::RedisComparison(std::string release)
    : ReferenceTest(std::move(release),
                    {"--hash-max-listpack-entries", "512", "--hash-max-listpack-value", "1000",
                     "--zset-max-listpack-entries", "512", "--zset-max-listpack-value", "1000",
                     "--notify-keyspace-events", "EAn", "--locale-collate", "C"}) {}

void RedisComparison::OnConnected() {
  events_.emplace(server_->socket_path());
  events_->Pipeline({{"PSUBSCRIBE", "*"}});
  shard_.set_outbox(&outbox_);
  outbox_.SetOpen(true);
  shard_("kdb.setevents EAn");
}

// In a transaction, blocking commands do not wait.
std::string RedisComparison::Theirs(const Args& args) {
  const redis::Command* command = redis::FindCommand(args[0]);
  if ((command->flags & redis::kBlocking) == 0 || !redis::ArityMatches(*command, args.size())) {
    return redis_->Pipeline({args})[0];
  }
  return redis_->Pipeline({{"MULTI"}, args, {"EXEC"}})[2].substr(std::string_view("*1\r\n").size());
}

RedisComparison::Args RedisComparison::TheirEvents() {
  Args events;
  for (std::string bytes = events_->Pipeline({{"PING"}})[0];; bytes = events_->Command("")) {
    const resp::Reply message = *resp::ReadReply(bytes);
    if (message.elements.size() != 4) return events;
    events.push_back(std::string(message.elements[2].text) + " " +
                     std::string(message.elements[3].text));
  }
}

RedisComparison::Args RedisComparison::OurEvents() {
  Args events;
  for (const Outbox::Message& message : outbox_.Take()) {
    if (!message.signal) events.push_back(message.channel + " " + message.payload);
  }
  return events;
}

std::string RedisComparison::Canonical(const Args& /*args*/, const resp::Reply& reply) {
  return Describe(reply);
}

void RedisComparison::Compare(const Args& args) {
  SCOPED_TRACE(::testing::PrintToString(args).substr(0, 300));
  const std::string ours = shard_.Run(args);
  ASSERT_EQ(resp::ReplyLength(ours), ours.size()) << ours;
  const std::string theirs = Theirs(args);
  if (ours != theirs) {
    EXPECT_EQ(ours.substr(0, 3) == "*-1", theirs.substr(0, 3) == "*-1");
    EXPECT_EQ(Canonical(args, *resp::ReadReply(ours)), Canonical(args, *resp::ReadReply(theirs)));
  }
  EXPECT_EQ(OurEvents(), TheirEvents());
}

void RedisComparison::Play(CollectionGenerator generator, uint64_t commands, size_t page_bytes) {
  Compare({"flushall"});
  shard_.limits().page_bytes = page_bytes;
  for (uint64_t left = commands; left > 0 && !HasFailure(); --left) {
    Compare(generator.Next());
    if (left % 50 == 0) shard_.CollectGarbage(30);
    if (left % 500 == 1) shard_.CheckInvariants();
  }
}

void RedisComparison::PlayAll(Forms forms, uint64_t commands, bool spoils) {
  const uint64_t seed = SettingOfRun("KDB_SEED", 1);
  SCOPED_TRACE("KDB_SEED=" + std::to_string(seed));
  commands = SettingOfRun("KDB_COMMANDS", commands);
  Play({forms, seed, 12, spoils}, commands, 64);
  Play({forms, seed + 1000, 400, spoils}, commands, 1024);
  redis_->Pipeline({{"HELLO", "3"}});
  shard_.set_version(resp::Version::kResp3);
  Play({forms, seed + 2000, 60, spoils}, commands, 48);
}

void RedisComparison::CompareRow(std::string_view name) {
  const std::vector<std::string_view> args = {"COMMAND", "INFO", name};
  std::string ours;
  resp::ReplyWriter writer(resp::Version::kResp2, ours);
  redis::AppendCommandReply(*redis::FindByFullName("command|info"), args, writer);
  // The notes on keys are in our own words.
  auto without_notes = [](std::string row) {
    constexpr std::string_view kNotes = "$5\r\nnotes\r\n";
    for (size_t at = row.find(kNotes); at != row.npos; at = row.find(kNotes, at)) {
      at += kNotes.size();
      row.erase(at, row.find('\n', row.find('\n', at) + 1) + 1 - at);
    }
    return row;
  };
  EXPECT_EQ(without_notes(ours),
            without_notes(redis_->Pipeline({Args(args.begin(), args.end())})[0]));
}

}  // namespace kdb::exec

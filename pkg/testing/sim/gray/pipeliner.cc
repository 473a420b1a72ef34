#include "pkg/testing/sim/gray/pipeliner.h"

#include <chrono>
#include <initializer_list>
#include <string_view>
#include <utility>

namespace kdb::sim {
namespace {

constexpr size_t kStepsOfPipeline = 8;
constexpr std::chrono::seconds kPipelinePatience{1};
constexpr std::chrono::milliseconds kPauseAfterPipeline{50};

routing::QueuedCommand PipedCommand(std::initializer_list<std::string_view> words) {
  routing::QueuedCommand queued{.command = redis::FindCommand(*words.begin()), .args = {}};
  queued.args.Assign(words);
  return queued;
}

}  // namespace

Pipeliner::Pipeliner(World& world, SimProxy& proxy, const std::vector<uint64_t>& gids)
    : world_(world), proxy_(proxy), random_(world.loop.random().Next()) {
  for (const uint64_t gid : gids) {
    keys_.push_back(
        {KeyAtGroup(proxy.router(), gid, "piped-a"), KeyAtGroup(proxy.router(), gid, "piped-b")});
  }
  proxy_.executor().Post([this] { Begin(); });
}

Crowd::Tally Pipeliner::TakeTally() {
  if (unanswered_ > 0 && IsLate()) ++tally_.failed;
  world_.trace.Note("gray", "pipelines: {} served, {} failed", tally_.served, tally_.failed);
  return std::exchange(tally_, {});
}

void Pipeliner::Begin() {
  if (stopped_) return;
  const bool only_deletes = random_.OneIn(2);
  for (size_t i = 0; i < kStepsOfPipeline; ++i) {
    unsent_.push_back(Draw(keys_[i % keys_.size()], only_deletes));
  }
  unanswered_ = unsent_.size();
  has_error_ = false;
  began_ = world_.loop.Now();
  NoteNewPipeline();
  SendSteps();
}

Pipeliner::Step Pipeliner::Draw(const Keys& keys, bool only_deletes) {
  const std::string& key = keys[random_.Uniform(keys.size())];
  switch (random_.Uniform(only_deletes ? 3 : 5)) {
    case 0:
      return {PipedCommand({"del", key})};
    case 1:
      return {PipedCommand({"srem", key, "m"})};
    case 2:
      return {PipedCommand({"sadd", keys[0], "m"}), PipedCommand({"unlink", keys[1]})};
    case 3:
      return {PipedCommand({"sadd", key, "m"})};
    default:
      return {PipedCommand({"scard", key})};
  }
}

void Pipeliner::SendSteps() {
  routing::Router& router = proxy_.router();
  const auto done = [this](const routing::Reply& reply) { OnReply(reply); };
  std::vector<std::string_view> args;
  for (; !unsent_.empty(); unsent_.pop_front()) {
    Step& step = unsent_.front();
    step.front().args.Views(&args);
    routing::NextCommand next{.bytes = step.front().args.bytes(),
                              .pipelined = unanswered_ > unsent_.size()};
    if (step.size() > 1) {
      next.transaction = step;
      if (!router.lines().Admit(*this, next)) return;
      router.SubmitTransaction(std::move(step), {}, resp::Version::kResp2, handle_, done);
    } else {
      next.command = step.front().command;
      next.args = args;
      if (!router.lines().Admit(*this, next)) return;
      router.Submit(*next.command, args, resp::Version::kResp2, handle_, done);
    }
  }
}

void Pipeliner::OnRefused(routing::Reply reply) {
  unanswered_ -= unsent_.size() - 1;
  unsent_.clear();
  OnReply(reply);
}

void Pipeliner::OnReply(const routing::Reply& reply) {
  has_error_ |= reply.is_error();
  if (--unanswered_ == unsent_.size()) NoteAnswered();
  if (unanswered_ > 0) return;
  ++(has_error_ || IsLate() ? tally_.failed : tally_.served);
  proxy_.executor().PostAfter(kPauseAfterPipeline, [this] { Begin(); });
}

bool Pipeliner::IsLate() const { return world_.loop.Now() - began_ > kPipelinePatience; }

}  // namespace kdb::sim

#include "pkg/proxy/hot_keys/key_probe.h"

#include <string_view>
#include <utility>

#include "pkg/redis/databases.h"

namespace kdb::proxy {

void KeyProbe::AddKeys(const redis::Command& command, redis::ArgSpan args, uint8_t database,
                       Sampled& sampled) {
  if ((command.flags & redis::kPubSub) != 0) return;  // its "keys" are channels
  std::vector<int> positions;
  redis::KeyPositions(command, args, &positions);
  redis::ForEachKey(command, args, positions, database, [&](std::string_view key, uint8_t in) {
    if (++sampled.all_keys <= kMostKeys) return sampled.keys.push_back(SampledKey::Of(key, in));
    const uint64_t place = random_.Uniform(sampled.all_keys);
    if (place < kMostKeys) sampled.keys[place] = SampledKey::Of(key, in);
  });
}

void KeyProbe::Sample(const Request& request, uint32_t weight, bool profiled, KeyRates& rates) {
  Sampled sampled{.keys = {}, .bytes = request.bytes};
  AddKeys(request.command, request.args, request.database, sampled);
  if (request.command.name == "exec" && !request.transaction.failed()) {
    sampled.bytes += request.transaction.bytes();
    std::vector<std::string_view> args;
    for (const routing::QueuedCommand& queued : request.transaction.queued()) {
      queued.args.Views(&args);
      AddKeys(*queued.command, args, queued.database, sampled);
    }
  }
  if (sampled.keys.empty()) return;
  if (weight != 0) {
    rates.Add(sampled.keys, static_cast<double>(weight * sampled.all_keys) /
                                static_cast<double>(sampled.keys.size()));
  }
  if (profiled) unanswered_[request.reply] = std::move(sampled);
}

void KeyProbe::OnReply(uint64_t reply, size_t bytes, Clock::Duration began, Clock::Duration now,
                       KeyProfile& profile) {
  const auto answered = unanswered_.extract(reply);
  if (answered.empty()) return;
  const Sampled& sampled = answered.mapped();
  profile.Add(sampled.keys,
              {Seconds(now - began) * 1e6, static_cast<double>(sampled.bytes + bytes)}, now);
}

}  // namespace kdb::proxy

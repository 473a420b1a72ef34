#include "pkg/testing/sim/rescue/scribe.h"

#include <fmt/format.h>

#include "pkg/redis/table/internal_commands.h"

namespace kdb::sim {

Scrolls::Scrolls() {
  for (size_t i = 0; i < 12; ++i) keys.push_back(BankKey("scroll", i / 2, i % 2 == 0 ? 0 : 40));
}

std::string ProcessOf(const SimProxy& proxy) {
  return fmt::format("{}.{}", proxy.name(), proxy.life());
}

bool Scribe::MayFailWith(Troubles::Time /*began*/, std::string_view error) const {
  return !calm() && error.starts_with("CLUSTERDOWN ");
}

void Scribe::Act() {
  const size_t count = scrolls_.keys.size();
  const size_t key = random_.Uniform(count);
  const uint64_t kind = random_.Uniform(8);
  if (kind < 4) return Append({key});
  if (kind < 6) return Append({key, (key + 1 + random_.Uniform(count - 1)) % count});
  kind == 6 ? Get(key) : GetWatched(key);
}

void Scribe::UseAll() {
  proxy_.executor().Post([this] {
    Connect();
    for (size_t key = 0; key < scrolls_.keys.size(); ++key) {
      Append({key});
      Get(key);
    }
  });
}

void Scribe::Append(const std::vector<size_t>& keys) {
  const size_t number = Begin(true, keys);
  std::vector<Words> commands;
  for (const size_t key : keys) {
    commands.push_back({"append", scrolls_.keys[key], Journal::EntryOf(number)});
  }
  const Then then = [this, number](const resp::Reply& reply) { End(number, reply); };
  keys.size() == 1 ? Command(commands[0], then) : Transaction(commands, {}, then);
}

void Scribe::Get(size_t key) {
  Command({"get", scrolls_.keys[key]}, [this, number = Begin(false, {key})](const auto& reply) {
    if (End(number, reply)) scrolls_.journal[number].values = {std::string(reply.text)};
  });
}

// A transaction that passes its WATCH shows which value the version stands for.
void Scribe::GetWatched(size_t key) {
  const std::string& name = scrolls_.keys[key];
  Command({std::string(redis::kKdbWatch.name), name}, [=, this](const resp::Reply& versions) {
    if (IsError(versions)) return;
    const auto version = static_cast<uint64_t>(versions.elements.at(0).integer);
    const size_t number = Begin(false, {key});
    Transaction({{"get", name}}, {{name, version}}, [=, this](const resp::Reply& reply) {
      if (reply.type == resp::Reply::Type::kNull || !End(number, reply)) return;
      const std::string value(reply.elements.at(0).text);
      scrolls_.journal[number].values = {value};
      if (scrolls_.watched.try_emplace({key, version}, value).first->second == value) return;
      world_.Problem(fmt::format("the WATCH version {} of key {} repeats", version, key));
    });
  });
}

size_t Scribe::Begin(bool writes, std::vector<size_t> keys) {
  return scrolls_.journal.Add({.writes = writes,
                               .keys = std::move(keys),
                               .proxy = ProcessOf(proxy_),
                               .began = world_.loop.Now()});
}

bool Scribe::End(size_t number, const resp::Reply& reply) {
  Deed& deed = scrolls_.journal[number];
  deed.ended = world_.loop.Now();
  if (!IsUnknown(reply)) deed.outcome = IsError(reply) ? Outcome::kNothing : Outcome::kDone;
  return deed.outcome == Outcome::kDone;
}

}  // namespace kdb::sim

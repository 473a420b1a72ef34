#include "pkg/routing/script_texts.h"

#include <utility>

#include "pkg/base/sha1.h"
#include "pkg/redis/parse.h"

namespace kdb::routing {
namespace {

constexpr size_t kScriptBookkeeping = 256;
constexpr size_t kDigestDigits = 40;

}  // namespace

ScriptTexts::Text ScriptTexts::UseLocked(const Index& index, std::string_view key) {
  const auto found = index.find(key);
  if (found == index.end()) return nullptr;
  scripts_.splice(scripts_.end(), scripts_, found->second);
  return found->second->text;
}

ScriptTexts::Text ScriptTexts::Add(std::string_view text) {
  if (text.size() > kMaxTextBytes) return nullptr;
  {
    MutexLock lock(mu_);
    if (Text known = UseLocked(by_text_, text)) return known;
  }
  Text source =
      std::make_shared<const Source>(Source{std::string(text), script::FootprintOf(text)});
  Script script{Sha1Hex(text), source};
  MutexLock lock(mu_);
  if (by_digest_.contains(script.digest)) return source;
  const auto added = scripts_.insert(scripts_.end(), std::move(script));
  by_digest_.emplace(added->digest, added);
  by_text_.emplace(source->source, added);
  bytes_ += text.size() + kScriptBookkeeping;
  while (bytes_ > max_bytes_) EraseLocked(scripts_.begin());
  return source;
}

void ScriptTexts::EraseLocked(Scripts::iterator script) {
  by_digest_.erase(script->digest);
  by_text_.erase(script->text->source);
  bytes_ -= script->text->source.size() + kScriptBookkeeping;
  scripts_.erase(script);
}

void ScriptTexts::Forget(std::string_view text) {
  MutexLock lock(mu_);
  if (const auto found = by_text_.find(text); found != by_text_.end()) EraseLocked(found->second);
}

ScriptTexts::Text ScriptTexts::Find(std::string_view digest) {
  if (digest.size() != kDigestDigits) return nullptr;
  const std::string lower = redis::ToLower(digest);
  MutexLock lock(mu_);
  return UseLocked(by_digest_, lower);
}

void ScriptTexts::Clear() {
  MutexLock lock(mu_);
  by_digest_.clear();
  by_text_.clear();
  scripts_.clear();
  bytes_ = 0;
}

size_t ScriptTexts::count() const {
  MutexLock lock(mu_);
  return scripts_.size();
}

size_t ScriptTexts::bytes() const {
  MutexLock lock(mu_);
  return bytes_;
}

}  // namespace kdb::routing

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

void ScriptTexts::Add(std::string_view text) {
  if (text.size() > kMaxTextBytes) return;
  {
    MutexLock lock(mu_);
    if (UseLocked(by_text_, text) != nullptr) return;
  }
  Script script{Sha1Hex(text), std::make_shared<const std::string>(text)};
  MutexLock lock(mu_);
  if (by_digest_.contains(script.digest)) return;
  const auto added = scripts_.insert(scripts_.end(), std::move(script));
  by_digest_.emplace(added->digest, added);
  by_text_.emplace(*added->text, added);
  bytes_ += text.size() + kScriptBookkeeping;
  while (bytes_ > max_bytes_) EraseLocked(scripts_.begin());
}

void ScriptTexts::EraseLocked(Scripts::iterator script) {
  by_digest_.erase(script->digest);
  by_text_.erase(*script->text);
  bytes_ -= script->text->size() + kScriptBookkeeping;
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

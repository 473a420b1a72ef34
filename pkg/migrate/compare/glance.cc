#include "pkg/migrate/compare/glance.h"

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::migrate::compare {
namespace {

// A server buffers the replies to a whole pipeline, so each must be small.
constexpr int64_t kGlanceBytes = 16 << 10;
constexpr size_t kGlanceElements = 512;
constexpr int64_t kGlanceLength = 64;  // of a collection whose bytes are unknown
// The names of fields wait for the questions about their expiry.
constexpr size_t kMaxWaitingFieldBytes = 8 << 20;

// Puts the reply to SSCAN or HSCAN in order. Returns false unless it has the whole collection.
bool SortWholeScan(Answer& page, bool has_values) {
  if (page[0].text != "0" || page[1].items.empty()) return false;
  std::vector<Answer>& items = page.items[1].items;
  if (has_values) {
    std::vector<Answer> fields;
    for (size_t i = 0; i + 1 < items.size(); i += 2) {
      Answer& field = fields.emplace_back(std::move(items[i]));
      field.items.push_back(std::move(items[i + 1]));
    }
    items = std::move(fields);
  }
  std::ranges::sort(items, {}, &Answer::text);
  return true;
}

bool SameScoredRange(const Answer& source, const Answer& target) {
  if (source.items.size() != target.items.size()) return false;
  for (size_t i = 0; i < source.items.size(); ++i) {
    if (source[i] == target[i]) continue;
    if (i % 2 == 0 || PlainScore(source[i]) != PlainScore(target[i])) return false;
  }
  return true;
}

// An error reply only keeps its key for the closer look, which reports it.
class Glance {
 public:
  Glance(const Sides& sides, std::vector<std::string> names)
      : sides_(sides), source_(sides.source), target_(sides.target) {
    for (std::string& name : names) keys_.push_back({.name = std::move(name)});
  }

  absl::StatusOr<Glanced> Run() {
    KDB_RETURN_IF_ERROR(ForEachKey(&Glance::PostHead, &Glance::TakeHead));
    KDB_RETURN_IF_ERROR(ForEachKey(&Glance::PostSize, &Glance::TakeSize));
    KDB_RETURN_IF_ERROR(ForEachKey(&Glance::PostLength, &Glance::TakeLength));
    KDB_RETURN_IF_ERROR(ForEachKey(&Glance::PostValue, &Glance::TakeValue));
    KDB_RETURN_IF_ERROR(ForEachKey(&Glance::PostFieldExpiry, &Glance::TakeFieldExpiry));
    return std::move(glanced_);
  }

 private:
  struct Key {
    std::string name;
    std::string type = {};
    int64_t expiry = kAbsent;
    std::vector<std::string> fields = {};
    bool lacks_size = false;  // the source has refused MEMORY USAGE
    bool is_unread = false;
  };

  static bool PassIf(bool is_readable, Key& key) {
    key.is_unread = !is_readable;
    return is_readable;
  }

  // Drops the keys for which `take` returns false.
  absl::Status ForEachKey(void (Glance::*post)(const Key&),
                          absl::StatusOr<bool> (Glance::*take)(Key&)) {
    std::vector<Key> equal;
    equal.reserve(keys_.size());
    KDB_RETURN_IF_ERROR(Exchange(
        {&source_, &target_}, keys_.size(), [&](size_t i) { (this->*post)(keys_[i]); },
        [&](size_t i) -> absl::Status {
          KDB_ASSIGN_OR_RETURN(const bool passed, (this->*take)(keys_[i]));
          if (passed) {
            equal.push_back(std::move(keys_[i]));
          } else {
            (keys_[i].is_unread ? glanced_.unread : glanced_.unlike)
                .push_back(std::move(keys_[i].name));
          }
          return absl::OkStatus();
        }));
    keys_ = std::move(equal);
    return absl::OkStatus();
  }

  // The target's type is not asked for: reading the value fails if it differs.
  void PostHead(const Key& key) {
    source_.Post({"TYPE", key.name});
    source_.PostExpiry(key.name);
    target_.PostExpiry(key.name);
  }
  absl::StatusOr<bool> TakeHead(Key& key) {
    KDB_ASSIGN_OR_RETURN(Answer type, source_.Next());
    key.type = std::move(type.text);
    KDB_ASSIGN_OR_RETURN(key.expiry, source_.NextExpiry());
    KDB_ASSIGN_OR_RETURN(const int64_t target_expiry, target_.NextExpiry());
    return key.expiry != kAbsent && sides_.SameExpiry(key.expiry, target_expiry) &&
           PassIf(key.type == "string" || !LengthCommandOf(key).empty(), key);
  }

  void PostSize(const Key& key) {
    if (key.type != "string") source_.Post({"MEMORY", "USAGE", key.name});
  }
  absl::StatusOr<bool> TakeSize(Key& key) {
    if (key.type == "string") return true;
    KDB_ASSIGN_OR_RETURN(const Answer bytes, source_.NextOrError());
    key.lacks_size = bytes.is_error();
    return key.lacks_size ||
           PassIf(bytes.type == Answer::Type::kInteger && bytes.number <= kGlanceBytes, key);
  }

  static std::string_view LengthCommandOf(const Key& key) {
    if (key.type == "hash") return "HLEN";
    if (key.type == "list") return "LLEN";
    if (key.type == "set") return "SCARD";
    return key.type == "zset" ? "ZCARD" : "";
  }
  void PostLength(const Key& key) {
    if (key.lacks_size) source_.Post({LengthCommandOf(key), key.name});
  }
  absl::StatusOr<bool> TakeLength(Key& key) {
    if (!key.lacks_size) return true;
    KDB_ASSIGN_OR_RETURN(const Answer length, source_.NextOrError());
    return PassIf(!length.is_error() && length.number <= kGlanceLength, key);
  }

  void PostValue(const Key& key) {
    for (Server* server : {&source_, &target_}) {
      if (key.type == "string") {
        server->Post({"GETRANGE", key.name, "0", last_byte_});
      } else if (key.type == "list") {
        server->Post({"LRANGE", key.name, "0", elements_});
      } else if (key.type == "zset") {
        server->Post({"ZRANGE", key.name, "0", elements_, "WITHSCORES"});
      } else {
        server->Post({key.type == "set" ? "SSCAN" : "HSCAN", key.name, "0", "COUNT", elements_});
      }
    }
  }
  absl::StatusOr<bool> TakeValue(Key& key) {
    KDB_ASSIGN_OR_RETURN(Answer source, source_.NextOrError());
    KDB_ASSIGN_OR_RETURN(Answer target, target_.NextOrError());
    if (source.is_error() || target.is_error()) return false;
    if (key.type == "string") return source == target && PassIf(source.number < kGlanceBytes, key);
    if (key.type == "list") {
      return source == target && PassIf(source.items.size() <= kGlanceElements, key);
    }
    if (key.type == "zset") {
      return SameScoredRange(source, target) &&
             PassIf(source.items.size() <= 2 * kGlanceElements, key);
    }
    const bool is_hash = key.type == "hash";
    return PassIf(SortWholeScan(source, is_hash) && SortWholeScan(target, is_hash), key) &&
           source == target && PassIf(!is_hash || KeepFields(source.items[1].items, key), key);
  }

  bool KeepFields(std::vector<Answer>& fields, Key& key) {
    for (Answer& field : fields) {
      field_bytes_ += sizeof(std::string) + field.text.size();
      if (field.shortened || field_bytes_ > kMaxWaitingFieldBytes) return false;
      key.fields.push_back(std::move(field.text));
    }
    return true;
  }

  void PostFieldExpiry(const Key& key) {
    if (key.fields.empty()) return;
    const std::string count = std::to_string(key.fields.size());
    std::vector<std::string_view> args = {"HPEXPIRETIME", key.name, "FIELDS", count};
    args.insert(args.end(), key.fields.begin(), key.fields.end());
    for (Server* server : {&source_, &target_}) {
      if (server->has_field_expiry()) server->Post(args);
    }
  }
  absl::StatusOr<bool> TakeFieldExpiry(Key& key) {
    if (key.fields.empty()) return true;
    KDB_ASSIGN_OR_RETURN(const Answer source, NextFieldExpiry(source_));
    KDB_ASSIGN_OR_RETURN(const Answer target, NextFieldExpiry(target_));
    if (source.is_error() || target.is_error()) return false;
    const auto time = [](const Answer& one) { return one.is_null() ? kNoExpiry : one.number; };
    for (size_t i = 0; i < key.fields.size(); ++i) {
      if (!sides_.SameExpiry(time(source[i]), time(target[i]))) return false;
    }
    return true;
  }
  static absl::StatusOr<Answer> NextFieldExpiry(Server& server) {
    if (!server.has_field_expiry()) return Answer();
    return server.NextOrError();
  }

  const Sides& sides_;
  Server& source_;
  Server& target_;
  const std::string last_byte_ = std::to_string(kGlanceBytes - 1);
  const std::string elements_ = std::to_string(kGlanceElements);
  std::vector<Key> keys_;  // equal so far
  Glanced glanced_;
  size_t field_bytes_ = 0;
};

}  // namespace

absl::StatusOr<Glanced> GlanceAt(const Sides& sides, std::vector<std::string> keys) {
  return Glance(sides, std::move(keys)).Run();
}

}  // namespace kdb::migrate::compare

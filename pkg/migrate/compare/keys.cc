#include "pkg/migrate/compare/keys.h"

#include <fmt/format.h>

#include <functional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/migrate/compare/glance.h"

namespace kdb::migrate::compare {
namespace {

struct KeyHead {
  std::string type;
  int64_t expiry = kAbsent;

  bool exists() const { return type != "none" && expiry != kAbsent; }
};

absl::StatusOr<std::vector<KeyHead>> HeadsOf(Server& server, const std::vector<std::string>& keys) {
  std::vector<KeyHead> heads;
  KDB_RETURN_IF_ERROR(Exchange(
      {&server}, keys.size(),
      [&](size_t i) {
        server.Post({"TYPE", keys[i]});
        server.PostExpiry(keys[i]);
      },
      [&](size_t) -> absl::Status {
        KDB_ASSIGN_OR_RETURN(Answer type, server.Next());
        KDB_ASSIGN_OR_RETURN(const int64_t expiry, server.NextExpiry());
        heads.push_back({std::move(type.text), expiry});
        return absl::OkStatus();
      }));
  return heads;
}

absl::StatusOr<Verdict> JudgeLoneKey(ValuePair& pair, const KeyHead& head, Kind kind) {
  if (kind == Kind::kExtra && pair.sides().IsDue(head.expiry)) {
    pair.Note(notes::kDueKey);
    return Verdict();
  }
  if (head.type == "hash") {  // all of its fields may be due or gone
    KDB_ASSIGN_OR_RETURN(const Verdict fields, pair.Compare(head.type));
    if (!fields) return Verdict();
  }
  return Finding{kind, fmt::format("only the {} has this {}",
                                   kind == Kind::kMissing ? "source" : "target", head.type)};
}

absl::StatusOr<Verdict> JudgeKey(ValuePair& pair, const KeyHead& source, const KeyHead& target) {
  if (!source.exists() && !target.exists()) return Verdict();
  if (!target.exists()) return JudgeLoneKey(pair, source, Kind::kMissing);
  if (!source.exists()) return JudgeLoneKey(pair, target, Kind::kExtra);
  if (source.type != target.type) {
    std::string detail =
        fmt::format("{} on the source, {} on the target", source.type, target.type);
    const uint64_t state = std::hash<std::string>()(detail);
    return Finding{Kind::kType, std::move(detail), state};
  }
  if (!pair.sides().SameExpiry(source.expiry, target.expiry)) {
    return ExpiryFinding("expiry", source.expiry, target.expiry);
  }
  return pair.Compare(source.type);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> TakeLargeKeys(Server& server,
                                                       std::vector<std::string>& keys,
                                                       int64_t bytes) {
  std::vector<std::string> large;
  if (bytes == 0) return large;
  std::vector<std::string> all = std::exchange(keys, {});
  KDB_RETURN_IF_ERROR(Exchange(
      {&server}, all.size(),
      [&](size_t i) {
        server.Post({"MEMORY", "USAGE", all[i]});
      },
      [&](size_t i) -> absl::Status {
        KDB_ASSIGN_OR_RETURN(const Answer usage, server.NextOrError());
        (usage.is_error() || usage.number <= bytes ? keys : large).push_back(std::move(all[i]));
        return absl::OkStatus();
      }));
  return large;
}

absl::Status DropLargeKeysOfEqualOutline(const Sides& sides, std::vector<std::string>& keys,
                                         NoteCounts& counts) {
  constexpr int64_t kLargeBytes = 256 << 10;
  const std::map<std::string_view, std::string_view> lengths = {
      {"list", "LLEN"}, {"set", "SCARD"}, {"zset", "ZCARD"}, {"hash", "HLEN"}, {"stream", "XLEN"}};
  KDB_ASSIGN_OR_RETURN(const auto large, TakeLargeKeys(sides.source, keys, kLargeBytes));
  KDB_ASSIGN_OR_RETURN(const std::vector<KeyHead> sources, HeadsOf(sides.source, large));
  KDB_ASSIGN_OR_RETURN(const std::vector<KeyHead> targets, HeadsOf(sides.target, large));
  for (size_t i = 0; i < large.size(); ++i) {
    const auto length = lengths.find(sources[i].type);
    if (length != lengths.end() && sources[i].type == targets[i].type &&
        sides.SameExpiry(sources[i].expiry, targets[i].expiry)) {
      KDB_ASSIGN_OR_RETURN(const Answer of_source, sides.source.Call({length->second, large[i]}));
      KDB_ASSIGN_OR_RETURN(const Answer of_target, sides.target.Call({length->second, large[i]}));
      if (of_source == of_target) {
        ++counts[notes::kOutlined];
        continue;
      }
    }
    keys.push_back(large[i]);
  }
  return absl::OkStatus();
}

absl::StatusOr<Findings> CompareKeys(const Sides& sides, std::vector<std::string> keys,
                                     NoteCounts& counts) {
  KDB_ASSIGN_OR_RETURN(Glanced glanced, GlanceAt(sides, std::move(keys)));
  keys = std::move(glanced.unread);
  Findings findings;
  for (std::string& key : glanced.unlike) {
    if (sides.rigor == Rigor::kHastyCopy) {
      findings.emplace(std::move(key), Finding{Kind::kValue, "the sides seem to differ"});
    } else {
      keys.push_back(std::move(key));
    }
  }
  KDB_ASSIGN_OR_RETURN(const std::vector<KeyHead> sources, HeadsOf(sides.source, keys));
  KDB_ASSIGN_OR_RETURN(const std::vector<KeyHead> targets, HeadsOf(sides.target, keys));
  for (size_t i = 0; i < keys.size(); ++i) {
    ValuePair pair(sides, keys[i]);
    absl::StatusOr<Verdict> verdict = JudgeKey(pair, sources[i], targets[i]);
    if (absl::IsAborted(verdict.status())) {
      verdict = Finding{Kind::kChanging, "the key changed while it was read"};
    } else if (absl::IsResourceExhausted(verdict.status())) {
      verdict = Finding{Kind::kUnchecked, std::string(verdict.status().message())};
    }
    KDB_ASSIGN_OR_RETURN(Verdict finding, std::move(verdict));
    if (finding) {
      findings.emplace(keys[i], *std::move(finding));
    } else {
      for (const std::string_view note : pair.notes()) ++counts[note];
    }
  }
  return findings;
}

}  // namespace kdb::migrate::compare

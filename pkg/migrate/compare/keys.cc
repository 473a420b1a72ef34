#include "pkg/migrate/compare/keys.h"

#include <fmt/format.h>

#include <functional>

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

absl::StatusOr<Findings> CompareKeys(const Sides& sides, std::vector<std::string> keys,
                                     NoteCounts& counts) {
  KDB_ASSIGN_OR_RETURN(keys, WithoutEqualKeys(sides, std::move(keys)));
  KDB_ASSIGN_OR_RETURN(const std::vector<KeyHead> sources, HeadsOf(sides.source, keys));
  KDB_ASSIGN_OR_RETURN(const std::vector<KeyHead> targets, HeadsOf(sides.target, keys));
  Findings findings;
  for (size_t i = 0; i < keys.size(); ++i) {
    ValuePair pair(sides, keys[i]);
    absl::StatusOr<Verdict> verdict = JudgeKey(pair, sources[i], targets[i]);
    if (absl::IsAborted(verdict.status())) {
      verdict = Finding{Kind::kChanging, "it changed while it was read"};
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

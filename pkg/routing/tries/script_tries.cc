#include "pkg/routing/tries/script_tries.h"

#include <algorithm>

namespace kdb::routing {

ScriptTries::Record& ScriptTries::RecordOf(uint64_t script) {
  if (records_.size() >= kMaxScripts && !records_.contains(script)) records_.clear();
  const Record fresh{.pause = pauses_.first, .skips = pauses_.first};
  return records_.try_emplace(script, fresh).first->second;
}

bool ScriptTries::Admit(uint64_t script) {
  Record& record = RecordOf(script);
  if (record.skips > 0) {
    --record.skips;
    return false;
  }
  if (record.credit < kPriceOfFailure) record.skips = record.pause;  // until this try succeeds
  return true;
}

void ScriptTries::NoteSuccess(uint64_t script) {
  Record& record = RecordOf(script);
  record.skips = 0;
  record.credit = std::min(record.credit + 1, kMaxCredit);
  if (record.credit == kMaxCredit) record.pause = pauses_.first;
}

void ScriptTries::NoteFailure(uint64_t script) {
  Record& record = RecordOf(script);
  record.credit -= std::min(record.credit, kPriceOfFailure);
  if (record.credit >= kPriceOfFailure) return;
  record.pause = std::min(2 * record.pause, pauses_.longest);
  record.skips = record.pause;
}

}  // namespace kdb::routing

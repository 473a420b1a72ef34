#include "pkg/routing/scripts/script_hints.h"

#include <algorithm>

namespace kdb::routing {

ScriptHints::Record& ScriptHints::RecordOf(uint64_t id, uint32_t first_pause) {
  if (records_.size() >= kMaxScripts && !records_.contains(id)) records_.clear();
  const Record fresh{.pause = first_pause, .skips = first_pause};
  return records_.try_emplace(id, fresh).first->second;
}

bool ScriptHints::Admit(uint64_t script) {
  Record& record = RecordOf(script, pauses_.first);
  if (record.skips > 0) {
    --record.skips;
    return false;
  }
  if (record.credit < kPriceOfFailure) record.skips = record.pause;  // until this try succeeds
  return true;
}

void ScriptHints::NoteSuccess(uint64_t script) {
  Record& record = RecordOf(script, pauses_.first);
  record.skips = 0;
  record.credit = std::min(record.credit + 1, kMaxCredit);
  if (record.credit == kMaxCredit) record.pause = pauses_.first;
}

void ScriptHints::NoteFailure(uint64_t script) {
  Record& record = RecordOf(script, pauses_.first);
  record.credit -= std::min(record.credit, kPriceOfFailure);
  if (record.credit >= kPriceOfFailure) return;
  record.pause = std::min(2 * record.pause, pauses_.longest);
  record.skips = record.pause;
}

bool ScriptHints::HasMissed(uint64_t script) {
  const auto record = records_.find(script);
  if (record == records_.end() || record->second.missed == 0) return false;
  --record->second.missed;
  return true;
}

bool ScriptHints::Borrows(uint64_t use) {
  const auto record = records_.find(use);
  if (record == records_.end() || record->second.skips == 0) return false;
  --record->second.skips;
  return true;
}

void ScriptHints::NoteStrayed(uint64_t use) {
  Record& record = RecordOf(use, 0);
  record.pause = std::min(2 * record.pause + 1, kMostCallsInRounds);
  record.skips = record.pause;
}

void ScriptHints::NoteStayed(uint64_t use) {
  const auto record = records_.find(use);
  if (record == records_.end()) return;
  record->second.pause /= 2;
  if (record->second.pause == 0) records_.erase(record);
}

}  // namespace kdb::routing

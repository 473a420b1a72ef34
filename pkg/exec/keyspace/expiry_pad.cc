#include "pkg/exec/keyspace/expiry_pad.h"

#include <algorithm>

#include "pkg/base/mutant.h"

namespace kdb::exec {

void ExpiryPad::AddTo(Head& head) const {
  if (ms == 0) return;
  const TimeMap shift({}, ms, {});
  auto moves = [&](int64_t expire_ms) {
    if (expire_ms <= std::max<int64_t>(hidden_until_ms, 0)) return false;
    const int64_t left_ms = expire_ms - std::max<int64_t>(now_ms, 0);
    return (left_ms - 1) / kDistantPads < std::max(shift.offset_ms(), -shift.offset_ms()) ||
           KDB_MUTANT(distant_time_is_padded);
  };
  if (head.expire_ms && moves(*head.expire_ms)) head.expire_ms = shift.Apply(*head.expire_ms);
  if (head.fields.count > 0 && moves(head.first_field_ms())) {
    const LogCalendar calendar = head.time_map.to();
    head.time_map = head.time_map.Then({calendar, ms, calendar}, now_ms);
  }
}

}  // namespace kdb::exec

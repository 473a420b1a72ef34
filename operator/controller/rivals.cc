#include "operator/controller/rivals.h"

#include "operator/controller/time_text.h"
#include "operator/tasks/jobs.h"

namespace kdb::controller {
namespace {

// An upgrade or a move to another node keeps an operator away for less than this.
constexpr int64_t kAnswerSeconds = 90;
constexpr int64_t kAskAgainSeconds = 300;
constexpr int64_t kForgetRivalSeconds = 2 * kAskAgainSeconds;

}  // namespace

Turn TakeTurn(const kube::Json& record, const std::string& own_namespace, int64_t wall_millis) {
  const std::string holder = kube::TextAt(record, "/namespace");
  const std::string rival = kube::TextAt(record, "/rival");
  const int64_t asked_s = wall_millis / 1000 - tasks::SecondsAt(record, "/asked");
  const bool is_open = !kube::At<bool>(record, "/answered", false);
  Turn turn{.acts = true, .record = {{"namespace", own_namespace}}};
  if (holder.empty() || holder == own_namespace) {
    if (rival.empty() || asked_s >= kForgetRivalSeconds) return turn;
    turn.record.update({{"rival", rival}, {"asked", record["asked"]}, {"answered", true}});
    return turn;
  }
  if (rival == own_namespace && is_open && asked_s >= kAnswerSeconds) return turn;
  turn = {.acts = false, .record = record};
  if (asked_s >= kAskAgainSeconds) {
    turn.record.update(
        {{"rival", own_namespace}, {"asked", Timestamp(wall_millis)}, {"answered", false}});
  }
  return turn;
}

}  // namespace kdb::controller

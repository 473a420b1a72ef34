// Fuzzes the contents of a backup store. Each reader gets the whole input: as an object, as the
// message in an object, as the names of objects (one on each line), and as a time.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/backup/envelope.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/repository.h"
#include "pkg/backup/stored_log.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/check.h"
#include "pkg/base/text.h"
#include "pkg/testing/fuzz/input.h"
#include "pkg/testing/manual.h"
#include "pkg/testing/store/memory_store.h"

namespace kdb::backup {
namespace {

using testing::Accepted;

void FuzzEnvelope(const std::string& input) {
  backuppb::Segment segment, again;
  const absl::Status status = Unwrap(input, &segment);
  KDB_CHECK(Accepted(status) || absl::IsDataLoss(status) || absl::IsUnimplemented(status));
  // Few inputs would pass the checksum.
  if (!status.ok() && !segment.ParseFromString(input)) return;
  KDB_CHECK(Unwrap(Wrap(segment), &again).ok());
  KDB_CHECK(again.SerializeAsString() == segment.SerializeAsString());
  for (const raftpb::Entry& entry : segment.entries()) {
    if (StampOf(entry)) BatchOf(kv::DecodeEntry(entry.data()).value());
  }
}

void FuzzRecoveryPoint(const std::string& input) {
  backuppb::Mark mark;
  if (!mark.ParseFromString(input)) return;
  for (const backuppb::GroupMark& group : mark.groups()) CalendarAt(mark, group.gid());
  const auto suppliers = SuppliersOf(mark);
  if (!Accepted(suppliers)) return;
  for (const uint64_t gid : *suppliers) KDB_CHECK(gid == 0 || FindMark(mark, gid) != nullptr);
}

void CheckCover(Repository& repository, uint64_t gid, const LogSpan& end) {
  const auto cover = StoredLog(repository, end.timeline).Cover(gid, 0, end.last);
  if (!Accepted(cover)) return;
  uint64_t last = 0;
  for (const LogSpan& span : *cover) {
    KDB_CHECK(span.first <= last + 1 && span.timeline == end.timeline, "the log has a gap");
    last = span.last;
  }
  KDB_CHECK(last >= end.last);
}

// Each listed object can be fetched.
void FuzzNames(const std::string& input) {
  const testing::ManualClock clock;
  testing::MemoryStore store(clock);
  for (const std::string_view name : LinesOf(input)) {
    Accepted(store.Put(fmt::format("cluster/{}", name), ""));
  }
  Repository repository(store, "cluster");
  const auto fetch = [&](const std::string& name) {
    KDB_CHECK(repository.Fetch(name).ok(), "{} is listed, but does not exist", name);
  };
  const auto logs = repository.ListLog();
  for (const auto& [gid, spans] : logs.value()) {
    for (const LogSpan& span : spans) fetch(Repository::NameOf(gid, span));
    CheckCover(repository, gid, spans.back());
  }
  const auto marks = repository.ListMarks();
  for (const MarkSpan& span : marks.value()) fetch(Repository::NameOf(span));
  const auto users = repository.ListUsers();
  for (const int64_t time_ms : users.value()) fetch(Repository::UsersName(time_ms));
}

void FuzzTime(const std::string& input) {
  if (const absl::StatusOr<int64_t> ms = ParseTime(input); Accepted(ms)) {
    KDB_CHECK(ParseTime(FormatTime(*ms)) == ms, "{}", FormatTime(*ms));
  }
}

}  // namespace
}  // namespace kdb::backup

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  kdb::backup::FuzzEnvelope(input);
  kdb::backup::FuzzRecoveryPoint(input);
  kdb::backup::FuzzNames(input);
  kdb::backup::FuzzTime(input);
  return 0;
}

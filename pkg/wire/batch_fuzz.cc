// Decoders under libFuzzer: no input crashes them, and what they accept is exactly what the
// builders write.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/apply_levels.h"
#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/wire/batch.h"
#include "pkg/wire/import.h"
#include "pkg/wire/loan.h"

namespace {

void FuzzBatch(std::string_view in) {
  auto batch = kdb::wire::DecodeBatch(in);
  const bool followed = kdb::wire::AllCommands(in, [](std::string_view, size_t) { return true; });
  if (!batch.ok()) return;
  KDB_CHECK(followed, "a batch whose commands are not found");
  KDB_CHECK(batch->header.may_step == (kdb::wire::LevelOfBatch(in) >= kdb::kStepLevel),
            "a batch with steps passes for one of an earlier level");
  KDB_CHECK(batch->header.may_borrow == (kdb::wire::LevelOfBatch(in) >= kdb::kLoanLevel),
            "a batch with loans passes for one of an earlier level");
  kdb::wire::BatchBuilder builder;
  for (const auto& op : batch->ops) builder.AddOp(op);
  KDB_CHECK(builder.Finish(batch->header) == in, "a second encoding of a batch");
}

void FuzzReply(std::string_view in) {
  auto reply = kdb::wire::DecodeBatchReply(in);
  if (!reply.ok()) return;
  if (reply->code != kdb::wire::BatchCode::kExecuted) {
    KDB_CHECK(kdb::wire::BatchReplyBuilder::Refusal(*reply) == in,
              "a second encoding of a refusal");
    return;
  }
  kdb::wire::BatchReplyBuilder builder;
  builder.Start(reply->session, reply->seq, reply->log_time_ms);
  for (const auto& result : reply->results) builder.AddResult(result);
  KDB_CHECK(builder.Finish() == in, "a second encoding of a reply");
}

template <typename Message>
void FuzzLoanMessage(std::string_view in) {
  const auto message = kdb::wire::DecodeLoanMessage<Message>(in);
  if (!message.ok()) return;
  KDB_CHECK(kdb::wire::EncodeLoanMessage(*message) == in, "a second encoding of a loan's message");
}

void FuzzLoanMessages(std::string_view in) {
  FuzzLoanMessage<kdb::wire::LoanOp>(in);
  FuzzLoanMessage<kdb::wire::LoanAnswer>(in);
  FuzzLoanMessage<kdb::wire::Run>(in);
  FuzzLoanMessage<kdb::wire::RunAnswer>(in);
  std::string checked(in);  // few inputs would pass the checksum by themselves
  kdb::AppendLittle(checked, kdb::Crc32c(in));
  FuzzLoanMessage<kdb::wire::Parcel>(checked);
  FuzzLoanMessage<kdb::wire::Outcome>(checked);
}

void FuzzImport(std::string_view in) {
  if (const auto op = kdb::wire::DecodeImport(in); op.ok()) {
    KDB_CHECK(kdb::wire::EncodeImport(*op) == in, "a second encoding of an import");
  }
  const auto changes = kdb::wire::DecodeChanges(in);
  if (!changes.ok()) return;
  kdb::wire::ChangesBuilder builder;
  for (const auto& change : *changes) builder.Add(change);
  const std::string encoded = builder.Finish();
  KDB_CHECK(kdb::wire::DecodeChanges(encoded) == changes);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view in(reinterpret_cast<const char*>(data), size);
  FuzzBatch(in);
  FuzzReply(in);
  FuzzLoanMessages(in);
  FuzzImport(in);
  return 0;
}

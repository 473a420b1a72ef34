#include "pkg/wire/loan.h"

#include <concepts>
#include <limits>
#include <type_traits>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/wire/strict_reader.h"

namespace kdb::wire {
namespace {

constexpr uint8_t kLoanVersion = 1;

// Each Fields lists a message's fields in the order of its bytes, for the writer and the reader.
template <typename T, typename Message>
concept Is = std::same_as<std::remove_const_t<T>, Message>;

void Fields(auto& io, Is<LoanId> auto& m) { io(m.home, m.deadline_ms, m.high, m.low); }
void Fields(auto& io, Is<Claimant> auto& m) { io(m.id, m.deadline_ms); }
void Fields(auto& io, Is<Want> auto& m) { io(m.slot, m.database, m.kind, m.key); }
void Fields(auto& io, Is<Listing> auto& m) { io(m.stubs, m.prefixes); }
void Fields(auto& io, Is<KeyRequest> auto& m) { io(m.ids, m.waits); }
void Fields(auto& io, Is<Progress> auto& m) { io(m.keys, m.next); }
void Fields(auto& io, Is<SlotTotals> auto& m) { io(m.slot, m.keys, m.expires, m.deletion); }
void Fields(auto& io, Is<MovedSlot> auto& m) { io(m.slot, m.gid, m.epoch); }
void Fields(auto& io, Is<Miss> auto& m) { io(m.op, m.want); }
void Fields(auto& io, Is<LenderOutcome> auto& m) { io(m.lender, m.outcome); }
void Fields(auto& io, Is<Parcel> auto& m) {
  io(m.id, m.lender, m.level, m.rev, m.log_time_ms, m.no_room, m.slots, m.records);
  io.Trailing(m.right_from_ms, m.listing, m.generations, m.script_time_us);
}
void Fields(auto& io, Is<Outcome> auto& m) {
  io(m.id, m.rev, m.log_time_ms, m.slots, m.changes);
  io.Trailing(m.script_time_us);
}
void Fields(auto& io, Is<LoanOp> auto& m) {
  io(m.kind, m.id, m.claimant, m.no_room, m.lender, m.slots, m.wants, m.outcome, m.settled);
  io.Trailing(m.home_level, m.from, m.keys);
}
void Fields(auto& io, Is<LoanAnswer> auto& m) {
  io(m.code, m.moved, m.served, m.body, m.busy);
  io.Trailing(m.progress, m.refused);
}
void Fields(auto& io, Is<Run> auto& m) {
  io(m.id, m.claimant, m.patience_ms, m.no_room, m.slots, m.parcels, m.barred);
  io.Trailing(m.steps, m.proxy_level, m.keys, m.clients, m.expires_in_order);
}
void Fields(auto& io, Is<RunAnswer> auto& m) {
  io(m.code, m.moved, m.misses, m.results, m.outcomes, m.busy);
  io.Trailing(m.steps, m.refused, m.need_slots);
}

template <typename T>
concept Number = std::is_integral_v<T> || std::is_enum_v<T>;

// Returns the largest value that a field of this type may have.
template <Number T>
constexpr uint64_t Largest() {
  if constexpr (std::is_same_v<T, LoanKind>) {
    return static_cast<uint64_t>(LoanKind::kRelease);
  } else if constexpr (std::is_same_v<T, WantKind>) {
    return static_cast<uint64_t>(WantKind::kMatches);
  } else if constexpr (std::is_same_v<T, LoanCode>) {
    return static_cast<uint64_t>(LoanCode::kSkew);
  } else {
    return static_cast<uint64_t>(std::numeric_limits<T>::max());
  }
}

bool IsEmpty(bool flag) { return !flag; }
template <typename T>
bool IsEmpty(const std::vector<T>& items) {
  return items.empty();
}
template <typename T>
bool IsEmpty(const std::optional<T>& item) {
  return !item.has_value();
}

class FieldWriter {
 public:
  explicit FieldWriter(std::string& out) : out_(out) {}
  void operator()(const auto&... fields) { (Write(fields), ...); }
  // Leaves out empty lists at the end, so that earlier releases can read the message.
  void Trailing(const auto& first, const auto&... rest) {
    if ((IsEmpty(first) && ... && IsEmpty(rest))) return;
    Write(first);
    if constexpr (sizeof...(rest) > 0) Trailing(rest...);
  }

 private:
  template <typename T>
  void Write(const std::optional<T>& item) {
    Write(item.has_value());
    if (item) Write(*item);
  }
  template <typename T>
  void Write(const std::vector<T>& items) {
    AppendVarint(out_, items.size());
    for (const T& item : items) Write(item);
  }
  template <typename T>
  void Write(const T& field) {
    if constexpr (std::is_same_v<T, std::string_view>) {
      constexpr size_t kRestBytes = 256;  // so that a large field is not copied twice
      if (field.size() > out_.capacity()) out_.reserve(out_.size() + field.size() + kRestBytes);
      AppendLengthPrefixed(out_, field);
    } else if constexpr (Number<T>) {
      AppendVarint(out_, static_cast<uint64_t>(field));
    } else {
      Fields(*this, field);
    }
  }

  std::string& out_;
};

class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : in_(bytes) {}
  void operator()(auto&... fields) { (Read(fields), ...); }
  void Trailing(auto& first, auto&... rest) {
    if (in_.rest().empty()) return;
    Read(first);
    if constexpr (sizeof...(rest) > 0) Trailing(rest...);
    fits_ &= !(IsEmpty(first) && ... && IsEmpty(rest));
  }
  bool done() const { return fits_ && in_.done(); }

 private:
  template <typename T>
  void Read(std::optional<T>& item) {
    bool present = false;
    Read(present);
    if (present) Read(item.emplace());
  }
  template <typename T>
  void Read(std::vector<T>& items) {
    for (size_t left = in_.Count(1); left > 0 && in_.ok(); --left) Read(items.emplace_back());
  }
  template <typename T>
  void Read(T& field) {
    if constexpr (std::is_same_v<T, std::string_view>) {
      field = in_.LengthPrefixed();
    } else if constexpr (Number<T>) {
      const uint64_t value = in_.Varint();
      fits_ &= value <= Largest<T>();
      field = static_cast<T>(fits_ ? value : 0);
    } else {
      Fields(*this, field);
    }
  }

  StrictReader in_;
  bool fits_ = true;
};

// These two carry records through a proxy.
template <typename Message>
constexpr bool kHasChecksum = std::is_same_v<Message, Parcel> || std::is_same_v<Message, Outcome>;

absl::Status BadLoanMessage() { return absl::InvalidArgumentError("a loan's message is damaged"); }

}  // namespace

template <typename Message>
std::string EncodeLoanMessage(const Message& message) {
  std::string out;
  AppendLittle(out, kLoanVersion);
  FieldWriter writer(out);
  Fields(writer, message);
  if (kHasChecksum<Message>) AppendLittle(out, Crc32c(out));
  return out;
}

template <typename Message>
absl::StatusOr<Message> DecodeLoanMessage(std::string_view bytes) {
  if (kHasChecksum<Message>) {
    if (bytes.size() < sizeof(uint32_t)) return BadLoanMessage();
    const std::string_view checksum = bytes.substr(bytes.size() - sizeof(uint32_t));
    bytes.remove_suffix(sizeof(uint32_t));
    if (Crc32c(bytes) != LoadLittle<uint32_t>(checksum.data())) return BadLoanMessage();
  }
  if (!bytes.starts_with(static_cast<char>(kLoanVersion))) return BadLoanMessage();
  FieldReader reader(bytes.substr(1));
  Message message;
  Fields(reader, message);
  if (!reader.done()) return BadLoanMessage();
  return message;
}

template std::string EncodeLoanMessage(const Parcel&);
template std::string EncodeLoanMessage(const Outcome&);
template std::string EncodeLoanMessage(const LoanOp&);
template std::string EncodeLoanMessage(const LoanAnswer&);
template std::string EncodeLoanMessage(const Run&);
template std::string EncodeLoanMessage(const RunAnswer&);
template absl::StatusOr<Parcel> DecodeLoanMessage(std::string_view);
template absl::StatusOr<Outcome> DecodeLoanMessage(std::string_view);
template absl::StatusOr<LoanOp> DecodeLoanMessage(std::string_view);
template absl::StatusOr<LoanAnswer> DecodeLoanMessage(std::string_view);
template absl::StatusOr<Run> DecodeLoanMessage(std::string_view);
template absl::StatusOr<RunAnswer> DecodeLoanMessage(std::string_view);

}  // namespace kdb::wire

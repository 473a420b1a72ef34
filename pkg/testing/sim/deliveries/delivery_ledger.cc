#include "pkg/testing/sim/deliveries/delivery_ledger.h"

#include <fmt/format.h>

namespace kdb::sim {

void DeliveryLedger::AddRefused(const std::string& value) {
  Value& known = values_.at(value);
  known.refused = true;
  if (!known.id.empty()) blame_(fmt::format("stream entry {} was never added", known.id));
}

// A consumer may get an entry before the reply to its XADD arrives.
void DeliveryLedger::NoteId(const Entry& entry) {
  const auto known = values_.find(entry.value);
  if (known == values_.end() || known->second.refused) {
    return blame_(fmt::format("stream entry {} was never added", entry.id));
  }
  std::string& id = known->second.id;
  if (id.empty()) unfinished_.insert(id = entry.id);
  if (id != entry.id) blame_(fmt::format("stream entry {} was added again as {}", id, entry.id));
}

void DeliveryLedger::Deliver(Consumer& consumer, const Entry& entry) {
  NoteId(entry);
  if (!delivered_.insert(entry.id).second) {
    return blame_(fmt::format("stream entry {} was delivered as new twice", entry.id));
  }
  consumer.pending.insert(entry.id);
}

void DeliveryLedger::Read(const std::string& consumer, const Entries& entries) {
  Consumer& reader = consumers_[consumer];
  reader.unseen -= kEntriesPerRead;
  for (const Entry& entry : entries) Deliver(reader, entry);
}

void DeliveryLedger::Listed(const std::string& consumer, const Entries& entries) {
  Consumer& reader = consumers_[consumer];
  std::set<std::string> missing = reader.pending;
  for (const Entry& entry : entries) {
    if (missing.erase(entry.id) > 0) continue;
    if (delivered_.contains(entry.id)) {
      blame_(fmt::format("stream entry {} is pending after its XACK, or twice", entry.id));
    } else if (reader.unseen == 0) {
      blame_(fmt::format("stream entry {} is pending, but no read can have taken it", entry.id));
    } else {
      --reader.unseen;
      Deliver(reader, entry);
    }
  }
  for (const std::string& id : missing) {
    if (open_acks_[id] == 0) blame_(fmt::format("stream entry {} is not pending before XACK", id));
    Finish(reader, id);
  }
}

void DeliveryLedger::AckSent(const Entries& entries) {
  for (const Entry& entry : entries) ++open_acks_[entry.id];
}

void DeliveryLedger::AckEnded(const std::string& consumer, const Entries& entries,
                              std::optional<size_t> count) {
  size_t least = 0;
  for (const Entry& entry : entries) {
    if (--open_acks_[entry.id] == 0) ++least;
    if (count.has_value()) Finish(consumers_[consumer], entry.id);
  }
  if (!count.has_value() || (least <= *count && *count <= entries.size())) return;
  blame_(fmt::format("XACK counts {} of {} pending stream entries", *count, entries.size()));
}

void DeliveryLedger::Finish(Consumer& consumer, const std::string& id) {
  consumer.pending.erase(id);
  acknowledged_ += unfinished_.erase(id);
}

std::optional<std::string> DeliveryLedger::AnyUnfinished() const {
  return unfinished_.empty() ? std::nullopt : std::optional(*unfinished_.begin());
}

}  // namespace kdb::sim

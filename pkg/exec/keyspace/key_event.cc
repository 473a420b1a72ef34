#include "pkg/exec/keyspace/key_event.h"

#include "pkg/base/coding.h"

namespace kdb::exec {
namespace {

// These say which fields follow the name of an encoded event.
constexpr uint8_t kEventHasKey = 1;
constexpr uint8_t kEventHasValue = 2;

}  // namespace

void KeyEvents::Add(const KeyEvent& event) {
  const bool has_key = event.key != std::string_view(encoded_).substr(last_key_at_, last_key_size_);
  const int fields = (has_key ? kEventHasKey : 0) | (event.value ? kEventHasValue : 0);
  AppendLittle(encoded_, static_cast<uint8_t>(fields));
  AppendLittle(encoded_, event.database);
  AppendVarint(encoded_, event.event_class);
  AppendLengthPrefixed(encoded_, event.name);
  if (has_key) {
    AppendLengthPrefixed(encoded_, event.key);
    last_key_size_ = event.key.size();
    last_key_at_ = encoded_.size() - last_key_size_;
  }
  if (event.value) AppendLengthPrefixed(encoded_, *event.value);
  ++size_;
  bytes_ += event.key.size() + (event.value ? event.value->size() : 0);
  databases_.set(event.database);
}

void KeyEvents::ForEach(absl::FunctionRef<void(const KeyEvent&)> visit) const {
  KeyEvent event;
  for (ByteReader in(encoded_); !in.done();) {
    const auto fields = in.Little<uint8_t>();
    event.database = in.Little<uint8_t>();
    event.event_class = static_cast<redis::EventClass>(in.Varint());
    event.name = in.LengthPrefixed();
    if ((fields & kEventHasKey) != 0) event.key = in.LengthPrefixed();
    event.value.reset();
    if ((fields & kEventHasValue) != 0) event.value = in.LengthPrefixed();
    visit(event);
  }
}

}  // namespace kdb::exec

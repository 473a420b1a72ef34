#include "pkg/blocking/put_back_notice.h"

#include <string>
#include <utility>

#include "pkg/pubsub/awaited_names.h"

namespace kdb::blocking {

void PutBackNotice::Cover(const std::shared_ptr<const Request>& request) {
  if (requests_.size() >= forget_at_) ForgetEnded();
  requests_.emplace_back(request);
  Give(true);
}

bool PutBackNotice::TryToEnd() {
  ForgetEnded();
  if (requests_.empty()) Give(false);
  return !given_;
}

void PutBackNotice::Give(bool given) {
  if (std::exchange(given_, given) == given) return;
  uplink_.Subscribe(
      {receiver_},
      pubsub::Share({{pubsubpb::SIGNAL, std::string(pubsub::kPutBacksSignal), given}}));
}

void PutBackNotice::ForgetEnded() {
  constexpr size_t kFewRequests = 64;
  std::erase_if(requests_, [](const auto& request) { return request.expired(); });
  forget_at_ = 2 * requests_.size() + kFewRequests;
}

}  // namespace kdb::blocking

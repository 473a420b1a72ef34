#include "pkg/net/frame.h"

#include <fmt/format.h>

#include <cstring>

#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"

namespace kdb::net {
namespace {

constexpr uint32_t kErrorBit = 1u << 31;
constexpr std::string_view kMagic = "KDB";
constexpr char kVersion = '1';
constexpr char kTlsVersion = '2';  // the same frames, inside TLS
constexpr size_t kMaxErrorText = kMaxHelloBytes - 1;

// `rest` is the end of the body, if that is sent from elsewhere.
void Seal(std::string& frame, uint32_t flags, std::string_view rest = {}) {
  size_t body_bytes = frame.size() - FrameHeader::kBytes + rest.size();
  KDB_CHECK(body_bytes <= kMaxFrameBytes, "a frame is over its limit");
  StoreLittle(frame.data(), static_cast<uint32_t>(body_bytes) | flags);
  StoreLittle(frame.data() + 4, ExtendCrc32c(FrameChecksum(frame), rest));
}

}  // namespace

std::string ToFrame(const google::protobuf::MessageLite& body) {
  size_t bytes = body.ByteSizeLong();
  std::string frame(FrameHeader::kBytes + bytes, '\0');
  body.SerializeWithCachedSizesToArray(
      reinterpret_cast<uint8_t*>(frame.data() + FrameHeader::kBytes));
  Seal(frame, 0);
  return frame;
}

std::string ToFrame(std::string_view body) { return ToFrameFront(body, {}); }

std::string ToFrameFront(std::string_view front, std::string_view rest) {
  std::string frame(FrameHeader::kBytes, '\0');
  frame.append(front);
  Seal(frame, 0, rest);
  return frame;
}

std::string ToErrorFrame(const absl::Status& why) {
  std::string frame(FrameHeader::kBytes, '\0');
  frame.push_back(static_cast<char>(why.raw_code()));
  frame.append(
      std::string_view(why.message().data(), why.message().size()).substr(0, kMaxErrorText));
  Seal(frame, kErrorBit);
  return frame;
}

FrameHeader FrameHeader::Decode(std::string_view bytes) {
  auto length = LoadLittle<uint32_t>(bytes.data());
  return {.body_bytes = length & ~kErrorBit,
          .crc = LoadLittle<uint32_t>(bytes.data() + 4),
          .error = (length & kErrorBit) != 0};
}

uint32_t FrameChecksum(std::string_view frame) {
  return ExtendCrc32c(Crc32c(frame.substr(0, 4)), frame.substr(FrameHeader::kBytes));
}

absl::Status DecodeError(std::string_view body) {
  if (body.empty() || body[0] <= 0 ||
      body[0] > static_cast<char>(absl::StatusCode::kUnauthenticated)) {
    return absl::UnknownError("the peer ended the connection with an error of unknown kind");
  }
  return {static_cast<absl::StatusCode>(body[0]), {body.data() + 1, body.size() - 1}};
}

std::array<char, Preface::kBytes> Preface::Encode(Service service, bool tls) {
  const char version = tls ? kTlsVersion : kVersion;
  return {kMagic[0], kMagic[1], kMagic[2], version, static_cast<char>(service), 0, 0, 0};
}

bool Preface::AnnouncesTls(std::string_view bytes) { return bytes[kMagic.size()] == kTlsVersion; }

bool Preface::Matches(std::string_view bytes) {
  std::string_view both = kMagic.substr(0, bytes.size());
  return bytes.starts_with(both);
}

absl::StatusOr<Service> Preface::Decode(std::string_view bytes) {
  if (bytes[kMagic.size()] != kVersion && !AnnouncesTls(bytes)) {
    return absl::UnimplementedError(fmt::format(
        "this server speaks versions {} and {} of the frame protocol", kVersion, kTlsVersion));
  }
  auto service = static_cast<Service>(bytes[kMagic.size() + 1]);
  switch (service) {
    case Service::kRaft:
    case Service::kCommands:
    case Service::kSnapshots:
    case Service::kPubsub:
      return service;
  }
  return absl::UnimplementedError(
      "this server does not support the requested service of the frame protocol");
}

}  // namespace kdb::net

// Fuzzes the small parsers of this package, without a socket. Each gets the whole input: as a DNS
// query, as a host name followed by resolv.conf, as a preface, and as the body of an error frame.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/net/frame.h"
#include "pkg/net/name_relay.h"
#include "pkg/net/search_list.h"
#include "pkg/testing/fuzz/input.h"

namespace kdb::net {
namespace {

void FuzzQuery(const std::string& input) {
  constexpr size_t kPacketBytes = 512, kHeaderBytes = 12;
  const std::string packet = input.substr(0, kPacketBytes);  // the relay receives no more
  const std::optional<RelayedQuery> query = RelayedQuery::Parse(packet);
  if (!query) return;
  IpAddresses found(40, asio::ip::address_v4::loopback());
  found.resize(80, asio::ip::address_v6::loopback());
  const std::string empty = query->Reply(IpAddresses());
  const std::string question = packet.substr(kHeaderBytes, empty.size() - kHeaderBytes);
  for (const std::string& reply :
       {query->Reply(found), query->Reply(absl::NotFoundError("none"))}) {
    KDB_CHECK(reply.size() <= kPacketBytes && reply.starts_with(packet.substr(0, 2)));
    KDB_CHECK(reply.substr(kHeaderBytes).starts_with(question));
    KDB_CHECK(!RelayedQuery::Parse(reply), "the relay would answer its own reply");
  }
}

void FuzzSearchList(std::string_view input) {
  const std::string host = testing::TakeLine(input);
  const SearchList list = SearchList::Parse(input, host);
  for (const std::string& domain : list.domains) KDB_CHECK(!domain.empty());
  const std::vector<std::string> names = list.FullNames(host);
  KDB_CHECK(!names.empty() && names.size() <= list.domains.size() + 1);
  for (const std::string& name : names) KDB_CHECK((name + ".").starts_with(host), "{}", name);
}

void FuzzPreface(const std::string& input) {
  if (!Preface::Matches(input) || input.size() < Preface::kBytes) return;
  const absl::StatusOr<Service> service = Preface::Decode(input);
  if (!testing::Accepted(service)) return;
  // The reserved bytes are zeros, which end the comparison.
  KDB_CHECK(input.starts_with(Preface::Encode(*service, Preface::AnnouncesTls(input)).data()));
}

void FuzzErrorFrame(const std::string& input) {
  const absl::Status error = DecodeError(input.substr(0, kMaxHelloBytes));
  KDB_CHECK(!error.ok() && DecodeError(ToErrorFrame(error).substr(FrameHeader::kBytes)) == error);
}

}  // namespace
}  // namespace kdb::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  kdb::net::FuzzQuery(input);
  kdb::net::FuzzSearchList(input);
  kdb::net::FuzzPreface(input);
  kdb::net::FuzzErrorFrame(input);
  return 0;
}

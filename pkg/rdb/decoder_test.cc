#include "pkg/rdb/decoder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/rdb/describe_test.h"
#include "pkg/rdb/output.h"
#include "pkg/rdb/packed.h"
#include "pkg/rdb/stream_decoder.h"

namespace kdb::rdb {
namespace {

using namespace std::string_literals;
using ::testing::HasSubstr;

// Returns the value's lines with "; " between them, or the error.
std::string Outcome(Type type, const std::string& value, uint16_t version = 12) {
  const auto lines = DescribePayload(Sealed(static_cast<char>(type) + value, version));
  return lines.ok() ? fmt::format("{}", fmt::join(*lines, "; ")) : lines.status().ToString();
}

std::string Stored(std::string_view bytes) {
  std::string out;
  AppendString(out, bytes);
  return out;
}

std::string Listpack(const std::vector<std::string>& items) {
  ListpackWriter writer;
  for (const std::string& item : items) writer.Add(item);
  return writer.Finish();
}

absl::Status Ignore(const Element& /*element*/) { return absl::OkStatus(); }

TEST(Decoder, ReadsEncodingsThatCurrentServersDoNotWrite) {
  EXPECT_EQ(Outcome(Type::kSortedSetText, "\3\1a\3-.5\1b\xFE\1c\xFF"),
            "zset 'a' -0.5; zset 'b' inf; zset 'c' -inf");
  EXPECT_EQ(Outcome(Type::kHashZipmap, Stored("\1\1k\1\2v..\xFF")), "hash 'k' 'v' -1");
  EXPECT_EQ(Outcome(Type::kListZiplist, Stored("\x0E\0\0\0\x0A\0\0\0\1\0\0\1x\xFF"s)),
            "list 0 'x'");
  EXPECT_EQ(Outcome(Type::kHashListpackTimes, Stored(Listpack({"k", "v", "7"}))), "hash 'k' 'v' 7");
}

TEST(Decoder, TellsType22OfRedisFromThatOfValkey) {
  EXPECT_EQ(Outcome(Type::kHashTimes, "\1\7\1k\1v"), "hash 'k' 'v' 7");
  EXPECT_EQ(Outcome(Type::kHashTimes, "\1\1k\1v\7\0\0\0\0\0\0\0"s, 80), "hash 'k' 'v' 7");
  EXPECT_EQ(Outcome(Type::kHashTimes, "\1\1k\1v\0\0\0\0\0\0\0\x7F"s, 80),
            fmt::format("hash 'k' 'v' {}", kMaxFieldExpiryMs));
}

TEST(Decoder, RefusesDamagedElements) {
  const std::vector<std::pair<Type, std::string>> cases = {
      {Type::kHashListpack, Stored(Listpack({"k", "v", "odd"}))},
      {Type::kSortedSetListpack, Stored(Listpack({"m", "nan"}))},
      {Type::kSortedSetListpack, Stored(Listpack({"m", "1x"}))},
      {Type::kSortedSet, "\1\1m" + std::string(8, '\xFF')},
      {Type::kSortedSetText, "\1\1m\xFD"},
      {Type::kHashListpackTimes, Stored(Listpack({"k", "v", "-1"}))},
      {Type::kHashListpackTimes, Stored(Listpack({"k", "v", "soon"}))},
      {Type::kHashOffsets, std::string(8, '\xFF') + "\1\2\1k\1v"},
      {Type::kListListpacks, "\1\3\1x"},
      {Type::kSetIntset, Stored("\2\0\0\0\2\0\0\0\5\0\5\0"s)},
      {Type::kSetIntset, Stored("\3\0\0\0\1\0\0\0\5\0\0"s)},
      {Type::kSetIntset, Stored("\2\0\0\0\xFF\xFF\xFF\xFF\5\0"s)},
      {Type::kHashZipmap, Stored("\2\1k\1\0v\xFF"s)}};
  for (const auto& [type, value] : cases) {
    EXPECT_THAT(Outcome(type, value), HasSubstr("DATA_LOSS")) << testing::PrintToString(value);
  }
}

TEST(Decoder, ChecksEveryByteThatFramesAnItem) {
  for (const auto& [type, packed] :
       {std::pair(Type::kSetListpack, Listpack({"x", "xx"})),
        {Type::kListZiplist, "\x11\0\0\0\x0D\0\0\0\2\0\0\1x\3\1x\xFF"s}}) {
    ASSERT_THAT(Outcome(type, Stored(packed)), HasSubstr("'x'; "));
    for (size_t i = 0; i < packed.size(); ++i) {
      if (packed[i] == 'x') continue;
      std::string changed = packed;
      changed[i] = static_cast<char>(changed[i] ^ 4);
      EXPECT_THAT(Outcome(type, Stored(changed)), HasSubstr("DATA_LOSS")) << i;
    }
  }
}

TEST(Decoder, CountsAListpackThatIsTooLongForItsHeader) {
  const std::string value = Stored(Listpack(std::vector<std::string>(70'000, "1")));
  Input in(value, {});
  EXPECT_EQ(DecodeValue(in, Type::kSetListpack, Dialect::kRedis, &Ignore).value().elements,
            70'000u);
}

TEST(Decoder, BelievesNoLength) {
  const std::string huge = "\x81\x7F" + std::string(7, '\xFF');
  for (int type = 0; type <= static_cast<int>(Type::kArray); ++type) {
    for (const std::string& value : {huge, "\1" + huge, "\xC3\1" + huge, "\xC3" + huge + "\1"}) {
      EXPECT_FALSE(DescribePayload(Sealed(static_cast<char>(type) + value)).ok()) << type;
    }
  }
}

TEST(Decoder, PassesOverAValueWithAnOversizedString) {
  Input in(std::string_view("\3\1a\5large\1b!"), {.string_bytes = 4});
  const Decoded decoded = DecodeValue(in, Type::kList, Dialect::kRedis, &Ignore).value();
  EXPECT_TRUE(decoded.oversized);
  EXPECT_EQ(decoded.elements, 1u);
  EXPECT_EQ(in.Peek(), "!");
}

TEST(Decoder, BoundsWhatItUnpacks) {
  Input in(std::string_view("\3\2aa\2bb\2cc"), {.unpacked_bytes = 5});
  EXPECT_TRUE(
      absl::IsResourceExhausted(DecodeValue(in, Type::kList, Dialect::kRedis, &Ignore).status()));
}

TEST(Decoder, StopsAtAnErrorOfTheSink) {
  Input in(std::string_view("\2\1a\1b"), {});
  int calls = 0;
  const auto refuse = [&calls](const Element&) {
    ++calls;
    return absl::AbortedError("enough");
  };
  EXPECT_TRUE(absl::IsAborted(DecodeValue(in, Type::kList, Dialect::kRedis, refuse).status()));
  EXPECT_EQ(calls, 1);
}

std::string RawId(char ms) { return std::string(7, '\0') + ms + std::string(8, '\0'); }

// The parts of a sound stream with the entry 5-0, which is pending. Each test changes one.
struct StreamBytes {
  std::vector<std::string> node = {"1", "0", "1", "f", "0", "2", "0", "0", "v", "4"};
  std::string counters = "\1\5\0\5\0\0\0\1"s;  // length; last, first and deleted id; added
  std::string pending = "\1" + RawId(5) + std::string(8, '\0') + "\1";
  std::string consumers = "\1\1c" + std::string(16, '\0') + "\1" + RawId(5);

  std::string Bytes() const {
    return "\1" + Stored(RawId(5)) + Stored(Listpack(node)) + counters + "\1\1g\5\0\1"s + pending +
           consumers;
  }
  std::string Read() const { return Outcome(Type::kStream3, Bytes()); }
};

TEST(StreamDecoder, RefusesDamagedNodes) {
  ASSERT_EQ(StreamBytes{}.Read(),
            "entry 5-0 'f' 'v'; info 5-0 0-0 1; group g 5-0 1; consumer g 'c' 0 0; "
            "pending g 'c' 5-0 0 1");
  for (const auto& [index, item] : {std::pair(0, "2"),
                                    {1, "1"},
                                    {2, "-1"},
                                    {2, "4000000000"},
                                    {4, "1"},
                                    {5, "0"},
                                    {5, "3"},
                                    {6, "x"},
                                    {9, "5"}}) {
    StreamBytes stream;
    stream.node[index] = item;
    EXPECT_THAT(stream.Read(), HasSubstr("a damaged node")) << index;
  }
  const StreamBytes twice{
      .node = {"2", "0", "1", "f", "0", "2", "0", "0", "v", "4", "2", "0", "0", "v", "4"}};
  EXPECT_THAT(twice.Read(), HasSubstr("out of order"));
}

TEST(StreamDecoder, RefusesCountersThatContradictTheEntries) {
  EXPECT_THAT(StreamBytes{.counters = "\2\5\0\5\0\0\0\2"s}.Read(), HasSubstr("wrong length"));
  EXPECT_THAT(StreamBytes{.counters = "\1\4\0\5\0\0\0\1"s}.Read(), HasSubstr("invalid counters"));
  EXPECT_THAT(StreamBytes{.counters = "\1\5\0\5\0\0\0\0"s}.Read(), HasSubstr("invalid counters"));
}

TEST(StreamDecoder, GivesEachPendingEntryOneOwner) {
  const std::string owns = std::string(16, '\0') + "\1" + RawId(5);
  const std::string delivery = StreamBytes{}.pending.substr(1);
  EXPECT_THAT(StreamBytes{.consumers = "\0"s}.Read(), HasSubstr("without a consumer"));
  EXPECT_THAT(StreamBytes{.pending = "\2" + delivery + delivery}.Read(),
              HasSubstr("without a consumer"));
  EXPECT_THAT(StreamBytes{.pending = "\0"s}.Read(), HasSubstr("its group lacks"));
  EXPECT_THAT(StreamBytes{.consumers = "\2\1c" + owns + "\1d" + owns}.Read(),
              HasSubstr("two owners"));
  EXPECT_THAT(StreamBytes{.consumers = "\2\1c" + owns + "\1c" + owns}.Read(), HasSubstr("twice"));
}

TEST(StreamDecoder, CallsAnEntryWithTooManyFieldsOversized) {
  StreamBytes stream;
  stream.node.assign(kMaxEntryFields + 4, "1");
  stream.node[2] = std::to_string(kMaxEntryFields + 1);
  const std::string value = stream.Bytes();
  Input in(value, {});
  EXPECT_TRUE(DecodeValue(in, Type::kStream3, Dialect::kRedis, &Ignore).value().oversized);
  EXPECT_EQ(in.Peek(), "");
}

}  // namespace
}  // namespace kdb::rdb

#include "pkg/migrate/follow/stream_reader.h"

#include <string>

#include "pkg/migrate/follow/fixture_test.h"

namespace kdb::migrate::follow {
namespace {

TEST(StreamReaderTest, KeepsItsPlaceWhenItFreesALargeCommand) {
  FakeRuntime runtime;
  Spool spool(runtime, 64 << 20);
  StreamReader reader(spool, {}, 4 << 20);
  const std::string value(2 << 20, 'v');
  const std::string stream =
      Encode({"SET", "a", value}) + Encode({"SET", "b", value}) + Encode({"DEL", "c"});
  const size_t first_part = stream.size() - 5;
  ASSERT_TRUE(spool.Append(stream.substr(0, first_part)).ok());
  EXPECT_TRUE(reader.Next().value().back() == value);
  reader.Trim();
  EXPECT_EQ(reader.Next().value()[1], "b");
  EXPECT_TRUE(reader.Next().value().empty());
  reader.Trim();
  ASSERT_TRUE(spool.Append(stream.substr(first_part)).ok());
  EXPECT_EQ(reader.Next().value()[1], "c");
  EXPECT_EQ(reader.offset(), std::ssize(stream));
}

}  // namespace
}  // namespace kdb::migrate::follow
